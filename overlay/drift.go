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
	operations uint64              // of the driver, before that comparison

	// The cluster's entries are the routes, rules and tables that lead to VIPs, ports and other nodes. Comparing them costs as much as the
	// cluster is large, so it needs a sign of its own: a container that comes or goes here is none.
	entriesSuspect  bool
	entriesCompared time.Time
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

// changed reports whether anything in the namespace may have changed, and whether the cluster's entries may be among it.
func (w *namespaceWatch) changed(vxlan int) (anything, entries bool) {
	generation, err := w.nft.ForeignGeneration()
	tables := err != nil || generation != w.generation
	w.generation = generation
	anything, entries = w.ChangedOn(vxlan, ident.Loopback)
	return anything || tables, entries || tables
}

// suspect reports whether a comparison is due. It reads every source, so that the next call reports only what changed after this one.
// The caller holds d.mu.
func (w *drift) suspect(d *Driver) bool {
	changed, err := w.open(d)
	if err != nil {
		d.log.Warn("cannot watch the network for changes; comparing all of it", "err", err)
		w.entriesSuspect = true
		return true
	}
	overdue := time.Since(w.entriesCompared) > compareAnyway
	if changed || overdue || w.clean == nil || d.mesh.held.freed() {
		w.entriesSuspect = true
	}
	note := func(anything, entries bool) {
		changed = changed || anything
		w.entriesSuspect = w.entriesSuspect || anything && entries
	}
	note(w.host.changed(d.mesh.device))
	for _, r := range d.networks.routers {
		note(r.drift.changed(r.vx))
	}
	mounted, err := unix.Poll([]unix.PollFd{{Fd: int32(w.mounts), Events: unix.POLLPRI}}, 0)
	changed = changed || err != nil || mounted > 0 || d.operations != w.operations
	w.operations = d.operations
	return changed || w.entriesSuspect || w.clean.Changed() ||
		len(d.waiting) > 0 || d.bridges.LacksMacvlans() || d.resolver.hostChanged() || len(d.encryption.tunnel.Differences()) > 0
}

// takeEntriesSuspect reports whether the comparison that now begins must include the cluster's entries.
func (w *drift) takeEntriesSuspect() bool {
	if !w.entriesSuspect {
		return false
	}
	w.entriesSuspect = false
	w.entriesCompared = time.Now()
	return true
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
		w.clean = clean.MonitorSysctls()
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
