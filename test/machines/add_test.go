package machines

import (
	"bufio"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

func (r *rig) install() {
	r.laptop.put(r.release+"/key.pub", "/tmp/releaser.pub")
	r.ann("curl -fsSO "+releaseURL+"/install.sh && ssh-keygen -qt ed25519 -N '' -f other && sh install.sh "+releaseURL+" other.pub", false, "not signed by the key")
	r.ann("sh install.sh "+releaseURL+" /tmp/releaser.pub", true, "Installed")
}

// provider has the rig's internet drop packets to d, as a security group does.
func (r *rig) provider(match string) {
	script := "table bridge provider; flush table bridge provider"
	if match != "" {
		script += "; table bridge provider { chain f { type filter hook forward priority 0; ip daddr 203.0.113.4 " + match + " drop; }; }"
	}
	if out, err := exec.Command("nft", script).CombinedOutput(); err != nil {
		r.Fatalf("nft: %v: %s", err, out)
	}
}

// With badMachines each failure names machine, cause and fix, and the same command works once that is mended.
func badMachines(t *testing.T) {
	r := newRig(t)
	r.install()
	d := r.boot("d", "203.0.113.4")
	d.must("useradd -m bob")
	r.ann("skein machine add -y bob@d", false, "machine bob@d", "Permission denied", "ssh-copy-id", "Nothing was changed")
	d.must("install -D -o bob /root/.ssh/authorized_keys /home/bob/.ssh/authorized_keys")
	r.ann("skein machine add -y bob@d", false, "machine bob@d", "cannot become root", "NOPASSWD")
	d.must(`echo 'bob ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/bob
		printf '#!/bin/sh\n[ "$1" != -r ] || exec echo 4.19.0\nexec /usr/bin/uname "$@"\n' | install /dev/stdin /usr/local/bin/uname; fallocate -l 3300M /var/filler`)
	r.ann("skein machine add -y bob@d", false, "machine bob@d: its kernel 4.19.0 is too old: install Linux 5.15", "is full", "enlarge")
	d.must("rm /usr/local/bin/uname /var/filler")
	r.ann("skein machine add bob@d </dev/null", false, "create the cluster", "nothing was changed")
	if _, hasWireGuard := d.try("ip link add probe type wireguard && ip link del probe"); hasWireGuard {
		t.Log("this kernel has WireGuard, so the rig has no machine that cannot encrypt")
	} else {
		d.must("mv /dev/net/tun /dev/net/hidden")
		r.ann("skein machine add -y bob@d", false, "--plain-text")
		d.must("mv /dev/net/hidden /dev/net/tun")
	}
	d.must("! command -v skein")
	if !*long {
		return
	}
	r.boot("a", "203.0.113.1")
	const add = "skein machine add -y root@a bob@d"
	r.provider("tcp dport 2377")
	r.ann(add+" --managers 2", false, "machine root@a cannot reach TCP 2377 of machine bob@d", "security group")
	r.provider("udp dport 51840")
	r.ann(add, true, "traffic is blocked on UDP 51840 between a and d", "security group")
	r.provider("tcp dport 443")
	r.ann(add, true, "machine bob@d does not answer this computer on TCP 443")
	r.provider("")
	r.ann("skein -H ssh://bob@d info --format '{{.Swarm.LocalNodeState}}'", true, "active")
	r.killed()
}

// killed adds two more machines, and kills the command with its logins each time that it has come further.
func (r *rig) killed() {
	b, _ := r.boot("b", "203.0.113.2"), r.boot("c", "10.1.0.3")
	b.must("systemctl enable --now firewalld")
	const add = "skein machine add -y --name second --managers 2 root@b root@c"
	for _, at := range []struct{ line, then string }{
		{"MACHINE", "0"}, {"installing", "0.2"}, {"installing", "1.5"}, {"WireGuard", "3"}, {"WireGuard", "5"}, {"WireGuard", "1.5"},
		{"creating", "0.1"}, {"joining", "0.2"}, {"joining", "0.6"}, {"Testing", "0.1"}, {"becoming", "0.1"},
	} {
		cmd := r.laptop.command(asAnn(add))
		out, err := cmd.StdoutPipe()
		r.check(err)
		r.check(cmd.Start())
		last := ""
		for lines := bufio.NewScanner(out); !strings.Contains(last, at.line) && lines.Scan(); {
			last = lines.Text()
		}
		_, hit := r.laptop.try("sleep " + at.then + "; pkill -KILL -u ann -x skein; pkill -KILL -u ann -x ssh || true")
		r.Logf("%s s after %q: killed %v (%v)", at.then, last, hit, cmd.Wait())
	}
	r.ann(add, true)
	r.ann("skein --context second machine ls --format '{{.Spec.Role}} {{.Status.State}}' | uniq -c | xargs; skein --context second net check", true, "2 manager ready\n")
}

// privateNetwork has two machines that the laptop knows by names of its SSH configuration, behind a jump host.
func privateNetwork(t *testing.T) {
	r := newRig(t)
	r.install()
	r.boot("a", "203.0.113.1")
	one, two := r.boot("one", "10.1.0.4"), r.boot("two", "10.1.0.5")
	r.ann(`printf 'Host first\nHostName 10.1.0.4\nHost second\nHostName 10.1.0.5\nHost first second\nUser root\nProxyJump root@a\n' >.ssh/config`, true)
	if out := r.ann("skein machine add -y first second", true, "10.1.0.4", "10.1.0.5"); regexp.MustCompile("WARNING.*(plain|encrypt|UDP|TCP)").MatchString(out) {
		t.Error("a private network gets a warning")
	}
	r.rebootByCommand("", one, two)

	r.writeApp()
	r.ann(`skein build -q -t app shop; skein service create -q --name files --mount type=bind,src=/srv,dst=/srv --constraint node.hostname==one app
		skein service update -q --constraint-rm node.hostname==one files`, true)
	one.must("skein run --rm -v idle:/v app sh -c 'echo kept >/v/f'")
	r.annAwaits("skein volume ls --cluster | grep idle")
	r.ann("skein machine rm -y one", false, `its data "/srv" would stay behind`)
	one.must("skein volume inspect idle; skein node inspect --format '{{.Spec.Availability}}' one | grep -x active; skein exec files -- sh -c :")
	r.ann("skein machine rm --plan --force one", true, "second becomes a manager", `its data "/srv" would stay behind`)
	r.ann("skein service rm files; skein machine rm -y --force one | { grep -m 1 uninstalling; sleep 0.3; pkill -KILL -u ann -x skein; }", true)
	r.ann("skein machine rm -y --force one", true)
	one.must("! command -v skein")
	r.ann("skein machine ls --format '{{.Description.Hostname}} {{.Spec.Role}}'; skein service create -q --name again --mount src=idle,dst=/v app; skein exec again -- cat /v/f", true, "two manager", "kept")
	r.ann("skein machine rm -y two", false, "add one first")
}

// sameAddressInTwoClusters has production and staging at one private address, each behind its own jump host.
func sameAddressInTwoClusters(t *testing.T) {
	r := newRig(t)
	r.install()
	production, staging := r.boot("a", "203.0.113.1"), r.boot("b", "203.0.113.2")
	for name, m := range map[string]*machine{"production": production, "staging": staging} {
		m.must("ip addr add 192.168.0.2/32 dev lo scope host")
		config := fmt.Sprintf("Host %s\nHostName 192.168.0.2\nHostKeyAlias %[1]s\nProxyCommand ssh -W %%h:%%p root@%s", name, m.name)
		r.ann("echo "+quote(config)+" >>.ssh/config", true)
		r.ann(fmt.Sprintf("skein machine add -y --name %s --address root@%[1]s=%s root@%[1]s", name, m.address), true)
		m.must("skein service create -d --no-resolve-image --replicas 0 --name shop app")
	}
	r.ann("skein --context production service ls; skein --context staging service rm shop", true)
	production.must("skein service inspect shop")
	staging.must("! skein service inspect shop")

	r.ann("sed -i 's/root@b/root@a/; s/Alias staging/Alias production/' .ssh/config", true)
	r.ann("skein --context staging service rm shop", false)
	production.must("skein service inspect shop")
}
