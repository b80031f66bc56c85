package machines

import "testing"

const everyKindOfData = `x-app: &app {image: app, deploy: {update_config: {monitor: 1s}}}
services:
  named: {<<: *app, volumes: ["data:/data"]}
  anonymous: {<<: *app, volumes: [/data]}
  folder: {<<: *app, volumes: ["./uploads:/data"]}
  cache: {<<: *app, volumes: [/var/cache]}
  nested: {<<: *app, volumes: ["./work:/work", "./work/media:/data"]}
volumes: {data: {}}
`

// removalWithData removes a machine that has every kind of data, and the spare of a folder.
func removalWithData(t *testing.T) {
	r := newRig(t)
	r.install()
	r.boot("a", "203.0.113.1")
	b := r.boot("b", "203.0.113.2")
	r.ann("skein machine add -y root@a root@b", true)
	r.writeApp()

	const eachHasItsData = "for s in named anonymous folder nested; do skein exec kinds_$s -- grep -x $s /data/value || exit 1; done"
	r.ann("skein build -q -t app shop; mkdir kinds; printf %s "+quote(everyKindOfData)+" >kinds/compose.yaml", true)
	r.ann(`cd kinds; skein node update --availability pause a; skein deploy -y kinds; skein node update --availability active a
		for s in named anonymous folder nested; do skein exec kinds_$s -- sh -c "echo $s >/data/value"; done
		skein exec kinds_cache -- touch /var/cache/page
		skein volume backup --pause ./uploads uploads.tar; skein volume restore --replace ./uploads uploads.tar`, true)
	r.annAwaits(eachHasItsData)

	// A checkout cannot move, so nothing may stop.
	b.must("mkdir /home/ann/kinds/work/.git")
	b.must("skein ps -q | sort >/root/containers")
	r.ann("skein machine rm -y b", false, "/home/ann/kinds/work")
	b.must("skein ps -q | sort | cmp - /root/containers")

	b.must("rmdir /home/ann/kinds/work/.git")
	r.ann("skein machine rm -y b", true, "uploads.before-")
	b.must("! command -v skein")
	r.annAwaits(eachHasItsData)
}
