package machines

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/backup/destination/s3test"
)

// A reader follows a page whose commands do not form one sequence: machines die between them, and some are needed twice.
type reader struct {
	*rig
	steps []step
	typed map[string]bool
}

// open begins to read a page. The test fails in the end unless each of its commands was typed.
func (r *rig) open(page string) *reader {
	p := &reader{rig: r, steps: r.stepsOf(page), typed: map[string]bool{}}
	r.Cleanup(func() {
		if r.Failed() {
			return
		}
		for _, s := range p.steps {
			if !p.typed[s.command] {
				r.Errorf("%s has a command that was not run: %s", page, s.command)
			}
		}
	})
	return p
}

// find returns the page's first command that has the text, and counts it as typed.
func (p *reader) find(text string) step {
	p.Helper()
	at := slices.IndexFunc(p.steps, func(s step) bool { return strings.Contains(s.command, text) })
	if at < 0 {
		p.Fatalf("the page has no command with %q", text)
	}
	p.typed[p.steps[at].command] = true
	return p.steps[at]
}

func (p *reader) onLaptop(texts ...string) {
	p.Helper()
	for _, text := range texts {
		p.follow(p.find(text), func(script string) (string, bool) { return p.laptop.try(asAnn(script)) })
	}
}

func (p *reader) on(m *machine, texts ...string) {
	p.Helper()
	for _, text := range texts {
		p.follow(p.find(text), m.try)
	}
}

// machinesPage follows docs/operate/machines.md. The machine that is rebooted and removed has a volume.
func machinesPage(t *testing.T) {
	r := newRig(t)
	r.install()
	a, b, c := r.three()
	page := r.open("operate/machines.md")
	page.onLaptop("machine add")
	id := a.standing().cluster
	r.requireManagers(r.requireOneCluster(id, a, b, c), 3)

	r.writeApp()
	r.ann(`skein build -q -t app shop
		skein service create -q --name shop_db --mount src=shop_pg,dst=/data --constraint node.hostname==b app
		skein exec shop_db -- sh -c 'echo wool >/data/orders'
		skein service update -q --constraint-rm node.hostname==b shop_db`, true)

	before := b.standing()
	page.onLaptop("machine reboot")
	if now := b.standing(); now.boot == before.boot || now.node != before.node {
		t.Errorf("b was %+v, and is %+v", before, now)
	}
	b.must("skein volume inspect shop_pg; " + hasOrder("wool"))

	page.onLaptop("machine rm")
	b.must("! command -v skein && ls /var/lib/skein")
	r.requireManagers(r.requireOneCluster(id, a, c), 1)
	r.annAwaits(hasOrder("wool"))
}

func hasOrder(item string) string { return "skein exec shop_db -- grep -x " + item + " /data/orders" }

// shopWithBackups keeps its data off b and c, so that it is lost with a, and later with d.
const shopWithBackups = `
x-skein:
  backup: {to: offsite, schedule: "off"}
services:
  web:
    build: .
    routes: ["shop.example.com:8080"]
  db:
    build: .
    volumes: ["pg:/data"]
    deploy: {placement: {constraints: [node.hostname != b, node.hostname != c]}}
volumes: {pg: {}}
`

// serveBucket serves s3://backups, and puts its credentials into the environment in which ann follows pages.
func (r *rig) serveBucket() {
	const address = internet + ":9000"
	bucket := s3test.Start(r)
	r.serve(address, &http.Server{Handler: bucket})
	for _, variable := range append(bucket.Env(), "AWS_ENDPOINT_URL=http://"+address) {
		r.laptop.must(asAnn("echo " + quote("export "+quote(variable)) + " | tee -a .reader >>credentials"))
	}
}

// threeDatabases has a PostgreSQL for each machine. Labels of the nodes say where each may run.
const threeDatabases = `
x-skein:
  backup: {to: offsite, schedule: "off"}
x-postgres: &postgres {image: "pg:1", command: /serve, stop_signal: SIGINT}
services:
  crm: {<<: *postgres, volumes: ["crm:/data"], deploy: {placement: {constraints: [node.labels.crm == yes]}}}
  wiki: {<<: *postgres, volumes: ["wiki:/data"], deploy: {placement: {constraints: [node.labels.wiki == yes]}}}
  blog: {<<: *postgres, volumes: ["blog:/data"], deploy: {placement: {constraints: [node.labels.blog == yes]}}}
volumes:
  crm: {x-skein: {standby: {every: 5s, failover: 30s, freeze: 10s}}}
  wiki: {x-skein: {standby: {every: 5s, failover: 30s, freeze: 10s}}}
  blog: {}
`

func officeSQL(database, statement string) string {
	return "skein exec office_" + database + " -- /pg/psql -U postgres -h 127.0.0.1 -Atc " + quote(statement)
}

// deployOffice puts crm on d with a standby copy on b, wiki on b with one on d, and blog on c. Each has two rows, and its backup has one.
func (r *rig) deployOffice() {
	r.laptop.put(r.postgres(), "/tmp/pg.tar")
	r.ann(`skein import -c 'ENV PATH=/bin' /tmp/pg.tar pg:1
		allow() { skein node update --label-add $1=yes $2; }
		allow crm d; allow wiki b; allow blog c
		mkdir office; cd office; echo `+quote(threeDatabases)+` >compose.yaml; skein deploy`, true)

	for _, database := range []string{"crm", "wiki", "blog"} {
		r.annAwaits(officeSQL(database, "create table t as select 1 n"))
		r.ann("skein backup run office_"+database+"; "+officeSQL(database, "insert into t values (2)"), true)
	}

	// The standby copies have no place until now, so their first snapshots have both rows.
	r.ann("skein node update --label-add crm=yes b; skein node update --label-add wiki=yes --label-add blog=yes d", true)
	for _, database := range []string{"crm", "wiki"} {
		r.annAwaits("skein volume inspect --cluster office_" + database + ` | grep '"Failover"'`)
	}
}

// requireOffice checks that only the database without a standby copy has gone back to its backup.
func (r *rig) requireOffice() {
	for database, rows := range map[string]string{"crm": "2", "wiki": "2", "blog": "1"} {
		r.annAwaits(officeSQL(database, "select count(*) from t") + " | grep -x " + rows)
	}
}

// returnAsSecondCluster switches the removed managers on, and ends their cluster as the page says.
func (p *reader) returnAsSecondCluster(b, c *machine) {
	b.powerOn()
	c.powerOn()
	p.annAwaits("skein alert ls | grep 'has had a leader since: b, c'")
	b.await("skein alert ls | grep 'a copy of this cluster'")

	// The removal has closed the survivor's firewall to them.
	p.ann("ssh root@b skein swarm recovery accept", false, "skein swarm leave --force")
	p.onLaptop("root@b skein swarm leave", "root@c skein swarm leave")
	b.must(`test -z "$(skein ps -q)"; skein volume inspect office_wiki`)
	c.must(`test -z "$(skein ps -q)"; skein volume inspect office_blog`)
	p.annAwaits("skein alert ls >alerts; ! grep -w recovery alerts")

	b.powerOff()
	c.powerOff()
}

// recoveryPage follows docs/operate/recovery.md through the loss of one manager, of two more, which return, and of the last one.
func recoveryPage(t *testing.T) {
	r := newRig(t)
	r.install()
	r.serveBucket()
	a, b, c := r.three()
	d := r.boot("d", "203.0.113.4")
	d.must("ufw allow ssh; ufw --force enable")
	r.writeApp()
	r.ann(`skein machine add -y root@a root@b root@c
		. ./credentials; skein swarm recovery-key recovery.key
		skein backup target set --recovery-key recovery.key offsite s3://backups/shop/
		cd shop; echo `+quote(shopWithBackups)+` >compose.yaml; skein deploy`, true)
	id := a.standing().cluster
	orderAndBackUp := func(item string) {
		r.ann("skein exec shop_db -- sh -c 'echo "+item+" >>/data/orders'; skein backup run --all", true)
	}
	requireShop := func(item string, managers ...*machine) {
		r.requireManagers(r.requireOneCluster(id, managers...), len(managers))
		r.annAwaits(hasOrder(item))
		r.annAwaits("curl -fsS -m 5 -H 'Host: shop.example.com' http://" + managers[0].name + " | grep -x Hello")
	}
	page := r.open("operate/recovery.md")

	orderAndBackUp("wool")
	a.powerOff()
	page.onLaptop("machine ls", "machine replace", "restore shop_pg")
	requireShop("wool", d, b, c)

	r.deployOffice()
	const findDatabase = "skein ps -q --filter name=shop_db | grep ."
	database := d.must(findDatabase)
	b.powerOff()
	c.powerOff()
	d.await("skein service ls 2>&1 | grep 'no leader elected'")
	d.await(`test -z "$(skein ps -q --filter name=office_crm)"`) // Its lease has ended.
	page.onLaptop("--force-new-cluster")
	r.ann("skein service ls", false, "context accept")
	page.onLaptop("context accept")
	r.ann("skein machine rm --yes --confirm-off b b", false, "skein volume failover --force office_wiki")
	r.ann("skein machine rm --yes --confirm-off c c", false, "skein backup restore office_blog")
	page.onLaptop("--confirm-off b", "--confirm-off c", "net check")
	r.annAwaits(officeSQL("crm", "select 1"))
	page.onLaptop("volume ls", "volume failover", "restore --all", "backup resume", "swarm recovery")
	r.requireOffice()

	page.returnAsSecondCluster(b, c)
	r.requireOffice()
	r.ann(atTerminal("skein stack rm --volumes office"), true)
	requireShop("wool", d)
	if now := d.must(findDatabase); now != database {
		t.Errorf("the survivor had the container %s, and has %s", database, now)
	}
	r.restartManagerAndCutPower(d)
	requireShop("wool", d)

	orderAndBackUp("needles")
	page.onLaptop("--check")
	spare := r.boot("spare", "203.0.113.6")
	r.laptop.must("echo " + spare.address + " spare >>/etc/hosts")
	spare.must("cd /tmp; curl -fsSO " + releaseURL + "/" + r.deb() + "; apt-get install -y ./" + r.deb())
	r.ann("scp recovery.key root@spare:; (cat credentials; echo cd) | ssh root@spare 'cat >.reader'", true)
	page.on(spare, "swarm restore --recovery-key", "restore --all")
	spare.await(hasOrder("needles"))
	page.onLaptop("root@spare skein swarm leave")
	spare.powerOff()
	requireShop("needles", d)

	d.powerOff()
	a.reinstall()
	page.onLaptop("machine restore", "restore --all", "backup resume", "swarm recovery")
	requireShop("needles", a)
	orderAndBackUp("thread")

	r.restartManagerAndCutPower(a)
	requireShop("thread", a)
}
