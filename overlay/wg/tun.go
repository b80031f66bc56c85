package wg

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/tun"
)

const (
	tunPath      = "/dev/net/tun"
	virtioHeader = 10 // before each packet of the device
)

// Usable returns why this machine can have neither kind of device, or nil.
func Usable() error {
	fd, err := unix.Open(tunPath, unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err == nil {
		return unix.Close(fd)
	}
	if InKernel() {
		return nil
	}
	return fmt.Errorf("open %s: %w: load the kernel module wireguard or tun", tunPath, err)
}

// OpenTUN makes a TUN device in the calling thread's namespace. It lives as long as a descriptor of it.
func OpenTUN(name string) (int, error) {
	fd, err := unix.Open(tunPath, unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return -1, fmt.Errorf("open %s: %w: load the kernel module tun", tunPath, err)
	}
	req, err := unix.NewIfreq(name)
	if err == nil {
		req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR | unix.IFF_TUN_EXCL)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}
	if err != nil {
		unix.Close(fd)
		return -1, fmt.Errorf("create device %s: %w", name, err)
	}
	return fd, nil
}

// TUNName is the name of a descriptor's device, empty if that is gone.
func TUNName(fd int) string {
	req, err := unix.NewIfreq("")
	if err != nil || unix.IoctlIfreq(fd, unix.TUNGETIFF, req) != nil {
		return ""
	}
	return req.Name()
}

// tunDevice reads all packets that wait. wireguard-go reads one at a time and relies on large TCP segments, which the kernel cuts up when
// they are in VXLAN.
type tunDevice struct {
	tun.Device
	raw     syscall.RawConn
	buffers *reclaimer
	mtu     atomic.Int32 // wireguard-go would ask for it in the wrong namespace
	events  chan tun.Event
	started chan struct{}
	start   func()
}

func newTUN(fd int, buffers *reclaimer) (*tunDevice, error) {
	dev, _, err := tun.CreateUnmonitoredTUNFromFD(fd)
	if err != nil {
		return nil, fmt.Errorf("use the TUN device: %w", err) // its file owns the descriptor
	}
	raw, err := dev.File().SyscallConn()
	if err = cmp.Or(err, unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, 0)); err != nil {
		dev.Close()
		return nil, fmt.Errorf("use the TUN device: %w", err)
	}
	t := &tunDevice{Device: dev, raw: raw, buffers: buffers, events: make(chan tun.Event, 1), started: make(chan struct{})}
	t.start = sync.OnceFunc(func() { close(t.started) })
	return t, nil
}

func (t *tunDevice) MTU() (int, error)        { return int(t.mtu.Load()), nil }
func (t *tunDevice) Events() <-chan tun.Event { return t.events }

func (t *tunDevice) setMTU(mtu int) {
	if t.mtu.Swap(int32(mtu)) != int32(mtu) {
		t.events <- tun.EventMTUUpdate
	}
}

// Close may be called by wireguard-go at any time, when the device was deleted. So the owner ends the events.
func (t *tunDevice) Close() error {
	defer t.start()
	return t.Device.Close()
}

func (t *tunDevice) Read(bufs [][]byte, sizes []int, offset int) (n int, fault error) {
	<-t.started
	err := t.raw.Read(func(fd uintptr) bool {
		for n < len(bufs) {
			size, err := unix.Read(int(fd), bufs[n][offset-virtioHeader:])
			if err == unix.EAGAIN {
				return n > 0
			}
			if fault = err; err != nil {
				break
			}
			sizes[n] = size - virtioHeader
			n++
		}
		return true
	})
	t.buffers.count(n)
	return n, cmp.Or(err, fault)
}
