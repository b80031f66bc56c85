package crypt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/reach"
	"skein/overlay/wg"
)

// tunQueue is how many packets wait for wireguard-go. The kernel's 500 are lost in one burst of TCP.
const tunQueue = 4096

// device is the tunnel while it runs.
type device struct {
	wg.Device
	index  int
	kernel bool
	local  netip.Addr
	paths  *reach.Paths
}

// ensureDevice takes over the device of an earlier daemon, or makes one. The caller holds mu, here and below.
func (t *Tunnel) ensureDevice(ctx context.Context) error {
	conn, kernel := t.opts.Conn, t.cfg.Kernel && t.inKernel()
	have, err := conn.Link(ident.TunnelDevice)
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return err
	}
	d := t.dev.Load()
	if d == nil || d.index != have.Index || d.kernel != kernel || d.local != t.cfg.Underlay {
		t.closeDevice()
		if d, err = t.openDevice(ctx, kernel, have); err != nil {
			return err
		}
		t.dev.Store(d)
	}
	if u, ok := d.Device.(*wg.Userspace); ok {
		u.SetMTU(t.cfg.MTU)
	}
	if have.Index != d.index || have.MTU != t.cfg.MTU {
		err = conn.SetMTU(d.index, t.cfg.MTU)
	}
	return cmp.Or(err, conn.SetUp(d.index, true))
}

func (t *Tunnel) openDevice(ctx context.Context, kernel bool, have link.Link) (d *device, err error) {
	d = &device{kernel: kernel, local: t.cfg.Underlay}
	conn, at := t.opts.Conn, netip.AddrPortFrom(d.local, t.opts.Port)
	if kernel {
		d.Device, err = t.openKernel(ctx, have)
	} else {
		d.Device, err = t.openUserspace(ctx, at)
	}
	if err != nil {
		return nil, err
	}
	have, err = conn.Link(ident.TunnelDevice)
	if d.index = have.Index; err == nil && !kernel {
		err = conn.Do([]link.Message{link.SetQueue(d.index, tunQueue)})
	}
	if err == nil {
		err = t.releaseStored(ctx)
	}
	if err == nil {
		d.paths, err = reach.Open(reach.Options{Do: conn.NS.Do, At: at, Relay: t.relay, Changed: t.poke})
	}
	if err != nil {
		d.Close()
		return nil, err
	}
	t.log.Info("WireGuard started", "kernel", kernel, "address", at)
	return d, nil
}

func (t *Tunnel) openKernel(ctx context.Context, have link.Link) (dev wg.Device, err error) {
	conn := t.opts.Conn
	if have.Kind != "wireguard" {
		if err := cmp.Or(t.removeDevice(ctx), conn.AddWireGuard(link.End{Name: ident.TunnelDevice, Down: true})); err != nil {
			return nil, err
		}
	}
	err = conn.NS.Do(func() (err error) {
		dev, err = wg.OpenKernel(ident.TunnelDevice, t.opts.Port)
		return err
	})
	return dev, err
}

func (t *Tunnel) openUserspace(ctx context.Context, at netip.AddrPort) (wg.Device, error) {
	tun, err := t.kept(ctx, tunName, func(fd int) bool { return wg.TUNName(fd) == ident.TunnelDevice }, func() (int, error) {
		if err := t.opts.Conn.DelLink(ident.TunnelDevice); err != nil {
			return -1, err
		}
		return wg.OpenTUN(ident.TunnelDevice)
	})
	if err != nil {
		return nil, err
	}
	socket, err := t.kept(ctx, udpName, func(fd int) bool { return wg.SocketAt(fd, at) }, func() (int, error) { return wg.OpenSocket(at) })
	if err != nil {
		unix.Close(tun)
		return nil, err
	}
	return wg.OpenUserspace(tun, socket, at.Port(), t.log)
}

// kept returns the descriptor of an earlier daemon if it is good. Else it opens one in the node's namespace, and has the store keep it.
func (t *Tunnel) kept(ctx context.Context, name string, good func(fd int) bool, open func() (int, error)) (int, error) {
	fd, ok := t.stored[name]
	if ok && good(fd) {
		delete(t.stored, name)
		return fd, nil
	}
	if err := t.release(ctx, name); err != nil {
		return -1, err
	}
	err := t.opts.Conn.NS.Do(func() (err error) {
		fd, err = open()
		return err
	})
	if err != nil {
		return -1, err
	}
	if t.opts.Store != nil {
		if err := t.opts.Store.StoreFD(ctx, name, fd); err != nil {
			unix.Close(fd)
			return -1, fmt.Errorf("keep %s: %w", name, err)
		}
	}
	return fd, nil
}

// releaseStored lets go of what an earlier daemon left and this one does not use. Older versions kept their keys there, and a device for
// each network.
func (t *Tunnel) releaseStored(ctx context.Context) (err error) {
	for name := range t.stored {
		err = errors.Join(err, t.release(ctx, name))
	}
	return err
}

// closeDevice leaves the device in the kernel.
func (t *Tunnel) closeDevice() {
	if d := t.dev.Swap(nil); d != nil {
		d.paths.Close()
		d.Close()
	}
	t.peers = nil
}

func (t *Tunnel) removeDevice(ctx context.Context) error {
	t.closeDevice()
	return errors.Join(t.opts.Conn.DelLink(ident.TunnelDevice), t.releaseStored(ctx), t.release(ctx, tunName), t.release(ctx, udpName))
}
