package overlay

import (
	"fmt"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/nft"
)

// compareAnyway bounds the time without a comparison, for a change that drift cannot see.
const compareAnyway = 10 * time.Minute

// drift reports whether the kernel may have changed since a comparison found it right, for a small part of a comparison's cost. It takes
// the kernel's word where that announces changes, and reads the settings that change silently.
type drift struct {
	host   *namespaceWatch
	mounts int // descriptor of this process's mount table; 0: not open

	clean      *link.SysctlMonitor // of the last comparison, if it found nothing
	cleanAt    time.Time
	operations uint64 // of the driver, before that comparison
}

// namespaceWatch watches the node's namespace or a router's.
type namespaceWatch struct {
	*link.Monitor
	nft        *nft.Syncer
	generation uint32
}

func watchNamespace(c *link.Conn, tables *nft.Syncer) (*namespaceWatch, error) {
	m, err := link.NewMonitor(c, func(l link.Link) bool {
		return l.Kind == "vxlan" || strings.HasPrefix(l.Name, ident.GatewayPrefix) || strings.HasPrefix(l.Name, ident.OverlayPrefix)
	})
	if err != nil {
		return nil, err
	}
	// A task on another node changes only routes and elements of sets here. It must not cost a comparison of everything.
	if err := m.IgnoreOwnRoutes(); err != nil {
		m.Close()
		return nil, err
	}
	return &namespaceWatch{Monitor: m, nft: tables}, nil
}

func (w *namespaceWatch) changed() bool {
	generation, err := w.nft.ForeignGeneration()
	changed := w.Changed() || err != nil || generation != w.generation
	w.generation = generation
	return changed
}

// suspect reports whether a comparison is due. It reads every source, so that the next call reports only what changed after this one.
// The caller holds d.mu.
func (w *drift) suspect(d *Driver) bool {
	changed, err := w.open(d)
	if err != nil {
		d.log.Warn("cannot watch the network for changes; comparing all of it", "err", err)
		return true
	}
	changed = w.host.changed() || changed
	for _, r := range d.networks.routers {
		changed = r.drift.changed() || changed
	}
	mounted, err := unix.Poll([]unix.PollFd{{Fd: int32(w.mounts), Events: unix.POLLPRI}}, 0)
	changed = changed || err != nil || mounted > 0 || d.operations != w.operations
	w.operations = d.operations
	return changed || w.clean == nil || time.Since(w.cleanAt) > compareAnyway || w.clean.Changed() ||
		len(d.waiting) > 0 || d.mesh.held.freed() || d.bridges.LacksMacvlans() || d.resolver.hostChanged() || len(d.encryption.tunnel.Differences()) > 0
}

// open watches what is not watched yet, and reports whether there was any.
func (w *drift) open(d *Driver) (opened bool, err error) {
	if w.mounts == 0 {
		fd, err := unix.Open("/proc/self/mountinfo", unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return false, fmt.Errorf("open the mount table: %w", err)
		}
		w.mounts = fd
	}
	if w.host == nil {
		if w.host, err = watchNamespace(d.host.Conn, d.host.NFT); err != nil {
			return false, err
		}
		opened = true
	}
	for _, r := range d.networks.routers {
		if r.drift == nil {
			if r.drift, err = watchNamespace(r.conn, r.nft); err != nil {
				return false, err
			}
			opened = true
		}
	}
	return opened, nil
}

// compared records the end of a comparison. Its audit is nil unless it found everything right.
func (w *drift) compared(clean *link.Audit) {
	if w.clean != nil {
		w.clean.Close()
	}
	if w.clean = nil; clean != nil {
		w.clean, w.cleanAt = clean.MonitorSysctls(), time.Now()
	}
}

func (w *drift) close() {
	w.compared(nil)
	if w.host != nil {
		w.host.Close()
	}
	if w.mounts != 0 {
		unix.Close(w.mounts)
	}
	*w = drift{}
}
