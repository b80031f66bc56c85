package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// driverChecks need what the kernels of build machines lack: file servers, ipvlan and project quotas. The servers are the guest's own.
func driverChecks() []check {
	return []check{{"drivers NFS", nfsVolume}, {"drivers ipvlan", ipvlan}, {"drivers image mount", imageMount}, {"drivers CIFS", cifsVolume}}
}

// script runs commands until one fails.
func script(text string) error {
	out, code, err := command(2*time.Minute, "/bin/sh", "-exc", text)
	if code != 0 {
		return fmt.Errorf("exit %d\n%s", code, out)
	}
	return err
}

// says runs skein with the words of args, then a shell command if there is one. Its output must contain each of want.
func (g *guest) says(code int, args, shell string, want ...string) error {
	words := strings.Fields(args)
	if shell != "" {
		words = append(words, "sh", "-c", shell)
	}
	out, err := g.sk(code, words...)
	if err == nil && slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(out, w) }) {
		err = fmt.Errorf("%s: want %q in\n%s", args, want, out)
	}
	return err
}

// nfsVolume fills the caches of the kernel's server itself, as mountd would.
func nfsVolume(g *guest) error {
	err := script(`
mkdir -p /srv/nfs /var/lib/nfs/v4recovery; mount -t tmpfs tmpfs /srv/nfs; mkdir /srv/nfs/share
modprobe nfsd; mount -t nfsd nfsd /proc/fs/nfsd; cd /proc/fs/nfsd
echo '-3 +4' >versions; echo 10 >nfsv4gracetime; echo 'tcp 2049' >portlist; echo 2 >threads; echo Y >v4_end_grace || true
cd /proc/net/rpc; never=2147483647
echo "nfsd 127.0.0.1 $never guest" >auth.unix.ip/channel
echo "0 $never 0" >auth.unix.gid/channel
echo "guest /srv/nfs $never $((0x2400)) 0 0 0" >nfsd.export/channel # flags: fsid is given, no subtree check
printf '%s\n' "guest 1 \\x00000000 $never /srv/nfs" >nfsd.fh/channel`)
	if err != nil {
		return err
	}
	return g.useShare("/srv/nfs/share", "nfs4", "-o type=nfs -o o=addr=localhost,nfsvers=4 -o device=:/share")
}

// cifsVolume uses Samba: the kernel's own server, in Debian's 6.1, crashes when a file is opened.
func cifsVolume(g *guest) error {
	err := script(`
mkdir -p /srv/cifs /etc/samba /var/lib/samba/private /var/log/samba /var/cache/samba /run/samba
printf '[global]\ninterfaces = 127.0.0.1\nbind interfaces only = yes\nload printers = no\n[share]\npath = /srv/cifs\nread only = no\n' >/etc/samba/smb.conf
echo nobody:x:65534:65534::/: >>/etc/passwd
printf 'right\nright\n' | smbpasswd -s -a root
smbd --foreground --debug-stdout >/tmp/smbd.log 2>&1 &`)
	if err == nil {
		err = until(time.Minute, "smbd listens", func() bool { return strings.Contains(read("/proc/net/tcp"), ":01BD ") })
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, read("/tmp/smbd.log"))
	}
	const options = "-o type=cifs -o device=//localhost/share -o o=username=root,password="
	if err := g.says(0, "volume create "+options+"mistyped denied", ""); err != nil {
		return err
	}
	if out, err := g.sk(126, "run", "--rm", "-v", "denied:/v", "bb", "true"); err != nil || strings.Contains(out, "mistyped") {
		return errors.Join(fmt.Errorf("with a wrong password: %s", out), err)
	}
	return g.useShare("/srv/cifs", "cifs", options+"right")
}

// useShare writes through a volume to the server's dir, where the file must outlive the volume.
func (g *guest) useShare(dir, kind, options string) error {
	return errors.Join(
		g.says(0, "volume create "+options+" share", ""),
		g.says(0, "run --rm -v share:/v bb", "echo stored >/v/file && cat /proc/mounts", " /v "+kind+" "),
		expect("mounted without a container", fmt.Sprint(strings.Contains(read("/proc/mounts"), "/share/_data")), "false"),
		g.says(0, "volume rm share", ""),
		expect("file on the server", read(dir, "file"), "stored"))
}

// ipvlan reaches a neighbour by name, and another machine on the parent's wire.
func ipvlan(g *guest) error {
	err := script(`
ip link add wire type veth; ip link set wire up
unshare -n sleep 1000 >/dev/null 2>&1 &
while [ "$(readlink /proc/$!/ns/net)" = "$(readlink /proc/$$/ns/net)" ]; do :; done
ip link set veth0 netns $!; ip addr add 192.0.2.2/24 dev wire
nsenter -t $! -n sh -ec 'ip addr add 192.0.2.1/24 dev veth0; ip link set veth0 up; ip route add default via 192.0.2.2'`)
	if err != nil {
		return err
	}
	for _, c := range []struct{ options, route string }{
		{"--subnet 192.0.2.0/24 --ip-range 192.0.2.128/25 --gateway 192.0.2.1", "default via 192.0.2.1"},
		{"--subnet 198.51.100.0/24 -o ipvlan_mode=l3", "default dev eth0"},
	} {
		err = errors.Join(err,
			g.says(0, "network create -d ipvlan -o parent=wire "+c.options+" lan", ""),
			g.says(0, "run -d --name peer --network lan bb sleep 1000", ""),
			g.says(0, "run --rm --network lan bb", "ping -c1 -W30 peer && ping -c1 -W30 192.0.2.1 && ip route && ip link", c.route, read("/sys/class/net/wire/address")),
			g.says(0, "rm -f peer", ""),
			g.says(0, "network rm lan", ""))
	}
	return err
}

func imageMount(g *guest) error {
	return g.says(1, "run --rm --mount type=image,source=bb,target=/m,image-subpath=bin bb", "ls /m; touch /m/x", "busybox", "Read-only")
}

// sizeLimits runs a daemon of its own on a filesystem that mkfs makes.
func sizeLimits(kind, mkfs string) check {
	return check{"drivers size on " + kind, func(g *guest) error {
		err := script("modprobe loop; mkdir -p /disk; truncate -s 4G /tmp/disk; " + mkfs + " /tmp/disk; mount -t " + kind + " -o loop,prjquota /tmp/disk /disk")
		if err == nil {
			err = g.startDaemon("", "--state-dir", "/disk/skein")
		}
		if err != nil {
			return err
		}
		const fill = `put() { dd if=/dev/zero of=$1 bs=1M count=$2 2>/dev/null && echo -n "fits " || echo -n "full "; }
touch /bin/busybox && put /a 2; put /b 8; put /v/a 2; put /v/b 4; put /free/a 12`
		return errors.Join(
			g.says(0, "load -i /bb.tar", ""),
			g.says(0, "run --rm --network none --storage-opt size=8m --mount source=small,target=/v,volume-opt=size=4m -v /free bb", fill, "fits full fits full fits"),
			g.endDaemon("/skein"),
			script("umount -l /disk; rm /tmp/disk"))
	}}
}
