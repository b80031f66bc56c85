package machines

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Each stack of the Swarm serves what it has by a port of the host: this kernel has no IPVS.
const oldStack = `version: "3.8"
x-web: &web
  image: bb:1
  stop_signal: KILL
  ports: [{target: 80, published: 900%d, mode: host}]
networks: {shared: {external: true}}
%s`

var oldStacks = []string{`services:
  web:
    <<: *web
    command: [sh, -c, 'mkdir /w; echo "$$PRICE $$(id -u) $$(ulimit -n) $$(grep pin /etc/hosts)" >/w/index.html; exec httpd -f -h /w']
    environment: {PRICE: "$$5 and \"more\": yes"}
    extra_hosts: ["pin:192.0.2.9"]
    ulimits: {nofile: {soft: 777, hard: 888}}
    healthcheck: {test: "wget -qO- 127.0.0.1", interval: 2s}
    deploy: {endpoint_mode: dnsrr, labels: {team.name: one}, update_config: {parallelism: 2, delay: 1s}}
`, `services:
  web:
    <<: *web
    command: [sh, -c, 'mkdir /w; cat /run/secrets/token /conf | md5sum >/w/index.html; stat -Lc %a /run/secrets/token >>/w/index.html; exec httpd -f -h /w']
    secrets: [{source: token, mode: 0440}]
    configs: [{source: conf, target: /conf}]
    deploy: {endpoint_mode: dnsrr, mode: global}
secrets: {token: {file: /root/token}}
configs: {conf: {file: /etc/hosts}}
`, `services:
  web:
    <<: *web
    command: [sh, -c, 'httpd -h /data; while :; do date +%s%N >>/data/log; sleep 0.05; done']
    volumes: ["files:/data"]
    deploy: {endpoint_mode: dnsrr}
volumes: {files: {}}
`, `services:
  web:
    <<: *web
    command: [sh, -c, 'mkdir /w; until wget -qO /w/index.html back; do sleep 1; done; exec httpd -f -h /w']
    networks: [shared]
    deploy: {endpoint_mode: dnsrr}
  behind:
    image: bb:1
    stop_signal: KILL
    command: [sh, -c, 'mkdir /w; echo behind >/w/index.html; exec httpd -f -h /w']
    networks: {shared: {aliases: [back]}}
    deploy: {endpoint_mode: dnsrr, replicas: 2}
`, `services:
  web:
    <<: *web
    command: [sh, -c, 'mkdir /w; until nc db 5432 </dev/null; do sleep 1; done; echo db >/w/index.html; exec httpd -f -h /w']
    deploy: {endpoint_mode: dnsrr}
  db:
    image: pg:1
    command: /serve
    stop_signal: INT
    volumes: ["pg:/data"]
    deploy: {endpoint_mode: dnsrr}
volumes: {pg: {}}
`}

const oldProject = `services:
  web:
    image: bb:1
    stop_signal: KILL
    restart: always
    command: [sh, -c, 'test -f /kept/index.html || cat /proc/sys/kernel/random/uuid >/kept/index.html; exec httpd -f -h /kept']
    volumes: [/kept]
    ports: ["9005:80"]
    devices: ["/dev/null:/dev/other"]
`

// oldHost has Debian's Docker, with a Swarm of five stacks and a Compose project.
func (r *rig) oldHost() *machine {
	old := r.withDocker("old", "203.0.113.5")
	old.put(r.postgres(), "/tmp/pg.tar")
	old.put(filepath.Join(os.Getenv("DOCKER_CONFIG"), "cli-plugins/docker-compose"), "/usr/local/bin/docker-compose")
	old.must(`docker swarm init; docker network create -d overlay shared; head -c 300 /dev/urandom >/root/token
		tar -C /tmp/bb -c . | docker import -c 'ENV PATH=/bin' - bb:1; docker import -c 'ENV PATH=/bin' /tmp/pg.tar pg:1`)
	for i, text := range oldStacks {
		old.must(fmt.Sprintf("printf %%s %s >/root/s.yaml; docker stack deploy --resolve-image never -c /root/s.yaml s%d", quote(fmt.Sprintf(oldStack, i, text)), i))
	}
	old.must("printf %s " + quote(oldProject) + " | docker-compose -p plain -f - up -d")
	old.must(`cd /var/lib/docker/volumes; until [ -d s2_files/_data ]; do sleep 0.2; done; cd s2_files/_data; echo files >index.html; mkdir -m 750 dir
		head -c 50M /dev/urandom >dir/big; ln dir/big hard; ln -s /etc/shadow link; mkfifo pipe; chown -hR 12:34 dir link`)
	return old
}

// withDocker boots a machine that has Debian's Docker, and busybox in /tmp/bb.
func (r *rig) withDocker(name, address string) *machine {
	old := r.boot(name, address)
	packages := os.Getenv("SKEIN_SWARM_PACKAGES")
	if packages == "" {
		r.Fatal("needs SKEIN_SWARM_PACKAGES, which test/run makes with -long")
	}
	debs, err := filepath.Glob(filepath.Join(packages, "*.deb"))
	r.check(err)
	for _, deb := range debs {
		old.put(deb, "/tmp/debs/"+filepath.Base(deb))
	}
	busybox, err := exec.LookPath("busybox")
	r.check(err)
	old.put(busybox, "/tmp/bb/bin/busybox")
	old.must("dpkg -i /tmp/debs/*.deb; chroot /tmp/bb /bin/busybox --install -s /bin")
	return old
}

func migration(t *testing.T) {
	r := newRig(t)
	r.install()
	a, old := r.boot("a", "203.0.113.1"), r.oldHost()
	r.ann("skein machine add -y root@a", true)
	const answers = "for port in 9000 9001 9002 9003 9004 9005; do curl -fsS -m 5 http://%s:$port; done"
	r.annAwaits(fmt.Sprintf(answers, "old"))
	before := r.ann(fmt.Sprintf(answers, "old"), true)
	old.await(`docker exec $(docker ps -qf name=s4_db) /pg/psql -U postgres -h 127.0.0.1 -c 'create table t as select generate_series(1, 100000) n'`)
	const state = "docker image ls -aq | sort; docker volume ls -q; docker secret ls -q; docker service ls -q; docker ps -aqf label=io.skein.migrate"
	had := old.must(state)

	r.ann("skein migrate ssh://root@old; cat migrated/{s0,plain}/compose.yaml", true, "HostConfig.Devices is left out", "Nothing was changed")
	r.ann("skein migrate --carry ssh://root@old </dev/null", false, "Stack s2 is STOPPED", "nothing was changed")

	// The second volume is the event to wait for. The timeout only ends a hang: a busy machine takes over a minute to get there.
	r.ann("timeout -s KILL 10m skein migrate --carry -y ssh://root@old | { grep -m 2 'Copying volume'; sleep 0.5; pkill -KILL -u ann -x skein; }", true)
	r.ann("skein migrate --carry -y ssh://root@old", true, "Copying the rest")
	if now := old.must(state); now != had {
		t.Errorf("the source had\n%s\nand has\n%s", had, now)
	}
	const sums = "find . -printf '%p %y %m %U:%G %n %l\\n' -type f -exec md5sum {} \\; | sort | md5sum"
	for _, volume := range []string{"s2_files", "s4_pg"} {
		const in = "cd $(%s volume inspect -f '{{.Mountpoint}}' %s); ls | grep .; %s"
		if from, to := old.must(fmt.Sprintf(in, "docker", volume, sums)), a.must(fmt.Sprintf(in, "skein", volume, sums)); from != to {
			t.Errorf("volume %s was\n%s\nand is\n%s", volume, from, to)
		}
	}
	r.ann("skein migrate --carry -y ssh://root@old", false, "has a volume s2_files already")

	r.ann("for f in migrated/*/compose.yaml; do skein deploy -q -f $f; done", true)
	r.annAwaits(fmt.Sprintf(answers, "a"))
	r.ann(fmt.Sprintf(answers, "a"), true, before)
	r.ann("skein exec s4_db -- /pg/psql -U postgres -h 127.0.0.1 -Atc 'select count(*) from t'", true, "100000")
	if plans := r.ann("for f in migrated/*/compose.yaml; do skein plan -f $f; done", true); strings.Count(plans, "No changes") != len(oldStacks)+1 {
		t.Error("a plan is not empty")
	}
	old.must(strings.ReplaceAll(r.ann("cat migrated/way-back.txt", true), " -H ssh://root@old", ""))
	r.annAwaits(fmt.Sprintf(answers, "old"))
	r.otherNode(a, old)
	r.besideDocker(old)
}

// otherNode moves a service without a stack, whose volume and image are on a worker of the Swarm.
func (r *rig) otherNode(a, old *machine) {
	worker := r.withDocker("d", "203.0.113.4")
	worker.must("docker swarm join old:2377 --token " + old.must("docker swarm join-token -q worker") + "; tar -C /tmp/bb -c . | docker import -c 'ENV PATH=/bin' - far:1")
	old.must(`docker service create -q --no-resolve-image --name far --constraint node.hostname==d --stop-signal KILL --mount src=notes,dst=/n far:1 sh -c 'hostname >>/n/x; sleep 1d'`)
	r.ann("skein migrate --stack services ssh://root@old", true, "name the Docker of d with --node", "constraints: node.hostname==d")
	r.ann("skein migrate --stack services --carry -y --node ssh://root@d ssh://root@old", true, "Copying image far:1", "Copying the rest")
	if got, want := a.must("cat $(skein volume inspect -f {{.Mountpoint}} notes)/x"), worker.must("cat /var/lib/docker/volumes/notes/_data/x"); got != want {
		r.Errorf("the volume has %q, want %q", got, want)
	}
	worker.must("docker swarm leave")
}

// besideDocker makes the old host a node, while its Docker goes on with the Compose project.
func (r *rig) besideDocker(old *machine) {
	r.ann("skein machine add -y root@old", false, "port 2377 is in use")
	old.must("docker swarm leave --force")
	r.ann("skein machine add -y root@old && skein service create -q --name beside --constraint node.hostname==old -p 9100:80 --stop-signal KILL bb:1 httpd -f -h /etc", true)
	const all = "skein net check; for url in a:9100/hosts old:9100/hosts old:9005; do curl -fsS -m 5 http://$url; done"
	r.annAwaits(all)
	old.must("systemctl restart docker")
	r.annAwaits(all)
}
