package machines

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const firstPageFile = "start/getting-started.md"

// ownAppFile returns the Compose file that the manual's first page proposes for the reader's own app.
func (r *rig) ownAppFile() string {
	for _, block := range r.blocksOf(firstPageFile) {
		if block.language == "yaml" {
			return block.text
		}
	}
	r.Fatal("the page has no Compose file")
	return ""
}

// writeApp gives ann the page's Compose file, and an app that needs no registry.
func (r *rig) writeApp() {
	busybox, err := exec.LookPath("busybox")
	r.check(err)
	r.laptop.put(busybox, "/tmp/busybox")
	r.ann(`mkdir -p shop/bin && cd shop && cp /tmp/busybox bin/ && echo Hello >index.html && printf %s `+quote(r.ownAppFile())+` >compose.yaml
		echo .env >.dockerignore
		printf 'FROM scratch\nCOPY . /\nRUN ["/bin/busybox", "--install", "-s", "/bin"]\nSTOPSIGNAL KILL\nCMD ["httpd", "-f", "-p", "8080"]\n' >Dockerfile`, true)
}

// copyExample puts docs/example into ann's home, which thus serves as the page's clone.
func (r *rig) copyExample() {
	const example = "../../docs/example"
	files, err := os.ReadDir(example)
	r.check(err)
	for _, file := range files {
		r.laptop.put(filepath.Join(example, file.Name()), "/home/ann/docs/example/"+file.Name())
	}
}

// atTerminal returns a command that runs the given one at a terminal, and answers its question with yes.
func atTerminal(command string) string {
	return "echo y | script -qec " + quote("stty rows 50 cols 200; "+command) + " /dev/null"
}

// firstPage types the page's commands, compares their output with the page's, and returns what they have printed.
func (r *rig) firstPage() string {
	r.copyExample()
	onLaptop := func(script string) (string, bool) { return r.laptop.try(asAnn(script)) }
	var said string
	var skeinCommands int
	for _, step := range r.stepsOf(firstPageFile) {
		if step.command == "go run ./cmd/install" {
			// The laptop has no Go. It gets the client of the release that is being tested.
			r.ann("curl -fsSL "+releaseURL+"/install.sh | sh -s "+releaseURL, true)
			continue
		}
		if strings.HasPrefix(step.command, "skein ") {
			skeinCommands++
			if !step.onlyLooks() {
				step.command = atTerminal(step.command)
			}
		}
		said += r.follow(step, onLaptop) + "\n"
	}
	if skeinCommands > 5 {
		r.Errorf("the page has %d commands of skein, want only machine add, deploy, status, scale and a second deploy", skeinCommands)
	}
	if !strings.Contains(said, "https://letsencrypt.org/repository/") {
		r.Error("the CA's terms were not shown")
	}
	// The comparison with the page takes any number for any other.
	r.annAwaits("skein service ls | grep 'shop_web .* 5/5'")
	r.ann("curl -fsS https://shop.example.com/orders -d item=wool", true, `{"id":1,"item":"wool"}`)
	return said
}

// deployOwnApp puts the app of writeApp in the place of the example. The other steps need its tools and its constant answer.
func (r *rig) deployOwnApp() {
	r.ann("rm -r shop; "+atTerminal("skein stack rm --volumes shop"), true)
	r.writeApp()
	r.ann("cd shop; skein deploy", true)
	r.annAwaits("curl -fsS -m 5 https://shop.example.com | grep -x Hello")
}

// healthy waits until doctor is quiet and each node serves the app from all tasks.
func (r *rig) healthy() {
	r.Helper()
	r.annAwaits(`skein net check; skein doctor; for node in a b c; do for i in 1 2 3 4 5 6; do
		curl -fsS -m 5 --connect-to shop.example.com:443:$node:443 https://shop.example.com; done; done`)
}

// TestMachines runs its rigs in turn: they have the same addresses.
func TestMachines(t *testing.T) {
	if *byHand != "" {
		lendMachines(t, *byHand)
		return
	}
	if *historySeed != 0 {
		runHistory(t, *historySeed)
		return
	}
	t.Run("cluster", cluster)
	t.Run("bad", badMachines)
	if *long {
		t.Run("tutorial", tutorial)
		t.Run("machines-page", machinesPage)
		t.Run("recovery-page", recoveryPage)
		t.Run("private", privateNetwork)
		t.Run("removal", removalWithData)
		t.Run("shrinking", shrinking)
		t.Run("limit", limitedLogins)
		t.Run("twins", sameAddressInTwoClusters)
		t.Run("histories", histories)
		t.Run("migration", migration)
		t.Run("upgrade", upgradeFromFormer)
		t.Run("slow-upgrade", slowUpgrade)
		t.Run("floating", floatingAddress)
		t.Run("addresses", changingAddresses)
		t.Run("nat-groups", securityGroups)
		t.Run("nat-lone", loneMachineBehindNAT)
		t.Run("nat-outsiders", outsiders)
		t.Run("nat-former", formerClusterBehindNAT)
		t.Run("restore", restoreFromLaptop)
		t.Run("larger-disk", largerDisk)
	}
}

func cluster(t *testing.T) {
	r := newRig(t)
	r.serveDockerHub()
	a, b, c := r.three()
	for _, m := range []*machine{a, b, c} {
		m.findDockerHub()
	}
	said := r.firstPage()
	r.deployOwnApp()
	id := a.standing().cluster
	r.requireManagers(r.requireOneCluster(id, a, b, c), 3)
	r.healthy()
	r.requireTraffic(encrypted, said, a, "shop_web", 3)
	a.must("ufw status | grep -x 'Status: active'")
	b.must("firewall-cmd --state")
	r.ann(`timeout 2 bash -c ": >/dev/tcp/a/2377" || timeout 2 bash -c ": >/dev/tcp/b/2377"`, false) // the laptop is no node
	r.metadata()
	r.shutdown(b)
	if *long {
		r.underTraffic(a, b, c)
		r.removal(a, b, c)
	}
	r.lossOfFirstManager(id, a, b, c)
}

// lossOfFirstManager switches off the machine that has founded the cluster, and brings it back with an empty disk.
func (r *rig) lossOfFirstManager(id string, a, b, c *machine) {
	a.powerOff()
	r.timeStatus()
	a.reinstall()
	r.ann("skein machine add -y root@a.example.com", false, "machine replace")
	a.must("! command -v skein")
	if !*long {
		return
	}
	r.ann("skein machine replace -y a </dev/null", false, "--confirm-off")
	r.ann("skein machine replace -y --confirm-off a a", true)
	r.requireManagers(r.requireOneCluster(id, a, b, c), 3)
	r.annAwaits("curl -fsS -m 5 https://shop.example.com | grep -x Hello")
}

func (r *rig) metadata() {
	const call = " -- wget -qO- http://169.254.169.254/"
	r.ann("skein exec shop_web"+call, false, "Connection refused")
	r.ann("skein service create -q --name cloud --container-label skein.cloud.metadata=allow shop-web && skein exec cloud"+call+" && skein service rm cloud", true, "identity")
}

// shutdown reboots a machine behind the cluster's back. A task and a plain container each get their own signal, and their time.
func (r *rig) shutdown(m *machine) {
	const polite = ` --stop-signal USR1 --mount type=bind,src=/srv,dst=/srv shop-web sh -c 'trap "sleep 1; echo \$0 >>/srv/stopped; exit" USR1; touch /srv/$0; while :; do sleep 0.1; done' `
	r.ann("skein service create -q --name polite --restart-condition on-failure --constraint node.hostname=="+m.name+polite+"task", true)
	m.must("skein run -d --restart always" + polite + "plain")
	m.await("ls /srv/task /srv/plain")
	m.must("systemctl restart skein && skein ps && ! ls /srv/stopped && rm /srv/task /srv/plain")
	m.reboot()
	if got := m.must("sort /srv/stopped"); got != "plain\ntask" {
		r.Errorf("stopped by their own signal: %q", got)
	}
	m.await("ls /srv/task /srv/plain")
	m.must(`skein rm -f $(skein ps -q --no-trunc --filter ancestor=shop-web | grep -vxF "$(skein ps -q --no-trunc --filter label=com.docker.swarm.task.id)")`)
	r.ann("skein service rm polite", true)
	r.healthy()
}

func (m *machine) reboot() { m.rebootUntil("systemctl is-active skein") }

func (m *machine) rebootUntil(isUp string) {
	const id = "cat /proc/sys/kernel/random/boot_id"
	before := m.must(id + "; systemd-run -q --on-active=1 --timer-property=AccuracySec=100ms systemctl reboot")
	m.await("[ $(" + id + ") != " + before + " ] && " + isUp)
}
