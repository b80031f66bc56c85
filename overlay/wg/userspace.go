package wg

import (
	"crypto/ecdh"
	"encoding/hex"
	"fmt"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/device"
)

// Userspace is wireguard-go in this process.
type Userspace struct {
	dev     *device.Device
	tun     *tunDevice
	bind    *bind
	buffers *reclaimer
	public  Key
}

// OpenUserspace takes over the descriptors of OpenTUN and OpenSocket. Packets wait in the TUN device until the first Change.
func OpenUserspace(tunFD, socket int, port uint16, log *slog.Logger) (*Userspace, error) {
	buffers := &reclaimer{free: freeBuffers}
	t, err := newTUN(tunFD, buffers)
	if err != nil {
		unix.Close(socket)
		return nil, err
	}
	u := &Userspace{tun: t, bind: newBind(socket, port, buffers), buffers: buffers}
	u.dev = device.NewDevice(t, u.bind, &device.Logger{
		Verbosef: device.DiscardLogf,
		Errorf:   func(format string, args ...any) { log.Debug("wireguard: " + fmt.Sprintf(format, args...)) },
	})
	if err := u.dev.Up(); err != nil {
		u.Close()
		return nil, fmt.Errorf("start WireGuard: %w", err)
	}
	return u, nil
}

// SetMTU tells WireGuard the device's MTU, beyond which it must not pad packets.
func (u *Userspace) SetMTU(mtu int) { u.tun.setMTU(mtu) }

// Close implements Device.
func (u *Userspace) Close() {
	u.dev.Close()
	close(u.tun.events)
	u.bind.release()
	u.buffers.stop()
	go freeBuffers() // On a large manager, a collection takes too long to wait for.
}

// SetKey implements Device.
func (u *Userspace) SetKey(private []byte) error {
	k, err := ecdh.X25519().NewPrivateKey(private)
	if err != nil {
		return err
	}
	u.public = Key(k.PublicKey().Bytes())
	return u.dev.IpcSet(fmt.Sprintf("private_key=%x\n", private))
}

// Change implements Device.
func (u *Userspace) Change(changes []Change) error {
	defer u.tun.start()
	var b strings.Builder
	for _, c := range changes {
		fmt.Fprintf(&b, "public_key=%x\n", c.Key)
		if c.Remove {
			b.WriteString("remove=true\n")
		}
		if c.Endpoint.IsValid() {
			fmt.Fprintf(&b, "endpoint=%s\n", c.Endpoint)
		}
		if c.Allowed != nil {
			b.WriteString("replace_allowed_ips=true\n")
		}
		for _, a := range c.Allowed {
			fmt.Fprintf(&b, "allowed_ip=%s\n", a)
		}
		if c.Greet {
			fmt.Fprintf(&b, "persistent_keepalive_interval=%d\npublic_key=%x\npersistent_keepalive_interval=0\n", greeting/time.Second, c.Key)
		}
	}
	if err := u.dev.IpcSet(b.String()); err != nil {
		return fmt.Errorf("configure WireGuard: %w", err)
	}
	return nil
}

// State implements Device.
func (u *Userspace) State() (State, error) {
	text, err := u.dev.IpcGet()
	s := State{Public: u.public, Port: u.bind.port, Peers: map[Key]Peer{}}
	used := map[netip.AddrPort]bool{}
	for _, section := range strings.Split(text, "\npublic_key=")[1:] {
		key, p := parsePeer(section)
		s.Peers[key], used[p.Endpoint] = p, true
	}
	u.bind.keepOnly(used)
	return s, err
}

// parsePeer reads what wireguard-go in this process wrote, so every value is valid.
func parsePeer(section string) (key Key, p Peer) {
	_, _ = hex.Decode(key[:], []byte(section[:2*len(key)]))
	for line := range strings.SplitSeq(section, "\n") {
		name, value, _ := strings.Cut(line, "=")
		number := func() int64 { n, _ := strconv.ParseInt(value, 10, 64); return n }
		switch name {
		case "endpoint":
			p.Endpoint, _ = netip.ParseAddrPort(value)
		case "allowed_ip":
			a, _ := netip.ParsePrefix(value)
			p.Allowed = append(p.Allowed, a)
		case "last_handshake_time_sec":
			if value != "0" {
				p.Handshake = time.Unix(number(), 0)
			}
		case "last_handshake_time_nsec":
			p.Handshake = p.Handshake.Add(time.Duration(number()))
		}
	}
	return key, p
}
