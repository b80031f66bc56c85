package anywhere

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"skein/overlay/link"
)

// capture is what has crossed the links.
type capture struct{ packets, marked, vxlan int }

// capture looks at all links between the nodes while f runs.
func (r *rig) capture(f func()) (c capture) {
	r.t.Helper()
	var fd int
	r.must(r.open(r.Fabric()).Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, int(binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})))
		return err
	}))
	defer unix.Close(fd)
	r.must(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 256<<20))
	r.must(unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Usec: 10000}))
	var reader sync.WaitGroup
	done := make(chan struct{}, 1)
	reader.Go(func() {
		for buf := make([]byte, 1<<17); ; {
			n, err := unix.Read(fd, buf)
			if err == unix.EAGAIN && len(done) > 0 {
				return
			} else if err != nil {
				continue
			}
			if c.packets++; bytes.Contains(buf[:n], []byte(marker)) {
				c.marked++
			}
			if n > 28 && buf[0] == 0x45 && buf[9] == unix.IPPROTO_UDP && binary.BigEndian.Uint16(buf[22:]) == 4789 {
				c.vxlan++
			}
		}
	})
	defer func() {
		done <- struct{}{}
		reader.Wait()
		if stats, err := unix.GetsockoptTpacketStats(fd, unix.SOL_PACKET, unix.PACKET_STATISTICS); err != nil || stats.Drops > 0 {
			r.t.Errorf("the capture is not whole: %+v, %v", stats, err)
		}
	}()
	f()
	return
}

// unreadable fails if a marker or plain VXLAN crosses a link while f runs.
func (r *rig) unreadable(f func()) {
	r.t.Helper()
	c := r.capture(f)
	if r.t.Logf("on the links: %+v", c); c.packets == 0 || c.marked+c.vxlan > 0 {
		r.t.Error("want packets, but no marker and no VXLAN")
	}
}

// readable fails unless a marker crosses a link in plain VXLAN while f runs.
func (r *rig) readable(f func()) {
	r.t.Helper()
	if c := r.capture(f); c.marked == 0 || c.vxlan == 0 {
		r.t.Fatalf("the capture does not see plain text: %+v", c)
	}
}

func public(node int) string { return fmt.Sprint("203.0.113.", node+1) }

// rent gives a node a public address, and a firewall that lets in two ports.
func (r *rig) rent(node int) {
	r.sh(r.Nodes[node].Namespace, `ip addr add %s/24 dev eth0; ip route add default via %s
		nft 'table ip wall { chain in { type filter hook input priority 0; policy drop; iif lo accept; ct state established,related accept; tcp dport 2377 accept; udp dport 51840 accept; }; }'`,
		public(node), r.HostAddr())
}

// home is the address of every node behind NAT.
const home = "192.168.1.2"

// behindNAT puts a router between a node and its link, and returns the router's namespace. It takes no calls, and picks ports at random.
func (r *rig) behindNAT(node int) (router string) {
	n := r.Nodes[node]
	router = n.Namespace + "-router"
	ns, err := link.CreateNS("/run/netns/" + router)
	r.must(err)
	r.t.Cleanup(func() { ns.Close(); r.must(link.RemoveNS("/run/netns/" + router)) })
	r.sh(n.Namespace, `ip link set eth0 netns %s; ip link add eth0 up type veth peer lan netns %[1]s; ip addr add %s/24 dev eth0; ip route add default via 192.168.1.1`, router, home)
	r.sh(router, `ip link set lan up; ip link set eth0 up; ip addr add 192.168.1.1/24 dev lan; ip addr add %s/24 dev eth0; echo 1 >/proc/sys/net/ipv4/ip_forward
		nft 'table ip router { chain out { type nat hook postrouting priority 100; oif eth0 masquerade fully-random; }
			chain in { type filter hook input priority 0; policy drop; }
			chain pass { type filter hook forward priority 0; ct state invalid drop; ct state new tcp flags != syn drop; }
			chain extra { type filter hook forward priority 1; }; }'`, public(node))
	return router
}

// wire is a line whose delay can change, and which holds all packets while paused is locked.
type wire struct {
	delay  atomic.Int64
	paused sync.RWMutex
}

// moveAway puts nodes behind a line with a delay and a loss in each direction. The kernel here has no netem.
func (r *rig) moveAway(delay time.Duration, loss float64, nodes ...int) *wire {
	w := &wire{}
	w.delay.Store(int64(delay))

	var line sync.WaitGroup
	r.t.Cleanup(line.Wait)

	name := r.Nodes[nodes[0]].Name
	near, far := r.tap("near"+name), r.tap("far"+name)
	r.sh(r.Fabric(), "ip link add br%s up type bridge; ip link set near%[1]s up master br0; ip link set far%[1]s up master br%[1]s", name)
	for _, node := range nodes {
		r.sh(r.Fabric(), "ip link set %s master br%s", r.Nodes[node].Name, name)
	}

	type frame struct {
		data []byte
		due  time.Time
	}
	for from, to := range map[*os.File]*os.File{near: far, far: near} {
		underWay := make(chan frame, 10000)
		line.Go(func() {
			defer close(underWay)
			for buf := make([]byte, 2048); ; {
				n, err := from.Read(buf)
				if err != nil {
					return
				}
				if rand.Float64() >= loss {
					underWay <- frame{bytes.Clone(buf[:n]), time.Now().Add(time.Duration(w.delay.Load()))}
				}
			}
		})
		line.Go(func() {
			for f := range underWay {
				time.Sleep(time.Until(f.due))
				w.paused.RLock()
				_, _ = to.Write(f.data) // lost too
				w.paused.RUnlock()
			}
		})
	}
	return w
}

func (r *rig) tap(name string) *os.File {
	var fd int
	req, err := unix.NewIfreq(name)
	r.must(err)
	req.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	r.must(r.open(r.Fabric()).Do(func() (err error) {
		if fd, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0); err != nil {
			return err
		}
		return unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}))
	f := os.NewFile(uintptr(fd), name)
	r.t.Cleanup(func() { f.Close() })
	return f
}
