package machines

import "testing"

const onAManager = `services:
  db:
    image: app
    volumes: ["data:/data"]
    deploy: {update_config: {monitor: 1s}, placement: {constraints: [node.role==manager]}}
volumes: {data: {}}
`

const nightlyJob = `services:
  report:
    image: report
    command: ["true"]
    x-skein: {cron: {schedule: "@yearly"}}
`

// removeBehindASlowLink keeps the link of d slow until the command waits for the copy, which a busy machine could otherwise finish before.
const removeBehindASlowLink = `set -o pipefail
skein machine rm -y d 2>&1 | while read -r line; do
	echo "$line"
	case $line in *"waiting until other nodes have its images"*) ssh -n root@d tc qdisc replace dev eth0 root pfifo ;; esac
done`

// shrinking goes from three machines to two with databases that need a manager, and then to one with an image that is being copied.
func shrinking(t *testing.T) {
	r := newRig(t)
	r.install()
	r.boot("a", "203.0.113.1")
	r.boot("b", "203.0.113.2")
	d := r.boot("d", "203.0.113.4")
	r.ann("skein machine add -y root@a root@b root@d", true)
	r.writeApp()

	r.ann("skein build -q -t app shop; mkdir db; printf %s "+quote(onAManager)+" >db/compose.yaml", true)
	r.ann(`cd db; for n in a b d; do skein node update --availability pause $n; done
		for n in a b d; do
			skein node update --availability active $n; skein deploy -y on$n; skein node update --availability pause $n
			skein exec on${n}_db -- sh -c "echo $n >/data/value"
		done
		for n in a b d; do skein node update --availability active $n; done`, true)

	// Both a and d are needed as managers, although the app on d is stopped.
	r.ann("skein stack stop ond", true)
	r.ann("skein machine rm -y b", false, "ond_db", "node.role == manager", "Nothing was changed")

	// Now only d is, so b's database has to go there too.
	const eachHasItsData = "for n in a b d; do skein exec on${n}_db -- grep -x $n /data/value || exit 1; done"
	r.ann("skein stack start ond; skein service update -q --constraint-rm node.role==manager ona_db", true)
	r.ann("skein service create -q --name pinned --constraint node.hostname==b app", true)
	r.ann("skein machine rm -y b", true, "Machine a becomes a worker", "WARNING: service pinned")
	r.annAwaits(eachHasItsData)

	// No task takes the image of a cron job along.
	r.ann("head -c 200M /dev/urandom >shop/ballast; skein build -q -t report shop", true)
	r.ann("skein stack rm onb ond; mkdir jobs; printf %s "+quote(nightlyJob)+" >jobs/compose.yaml", true)
	d.must("tc qdisc add dev eth0 root tbf rate 8mbit burst 64k latency 100ms")
	r.ann("cd jobs; skein deploy -y jobs; "+removeBehindASlowLink, true, "waiting until other nodes have its images")
	r.ann("skein cron run jobs_report", true)
}
