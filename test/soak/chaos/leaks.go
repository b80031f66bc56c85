package chaos

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/nftables"

	"skein/cmd/dev"
	"skein/overlay/link"
)

// holdings counts what each node holds: devices, nft elements, network namespaces, mounts, cgroups, descriptors, directories.
func (w *world) holdings() map[string]int {
	out := map[string]int{}
	for _, n := range w.living() {
		add := func(what string, count int) { out[n.Name+" "+what] += count }
		countNetwork(n, add)
		group := filepath.Join("/skein-dev", w.Name, n.Name)
		for _, h := range []string{"memory", "unified", "cpu"} {
			countDirs(filepath.Join("/sys/fs/cgroup", h, group), 9, func(string, int) { add("cgroups "+h, 1) })
		}
		if b, err := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", n.PID)); err == nil {
			add("mounts", strings.Count(string(b), "\n"))
		}
		if list, err := os.ReadDir(filepath.Join(filepath.Dir(n.Socket), "netns")); err == nil {
			add("netns", len(list))
		}
		// The logs of ended tasks are kept on purpose, within limits of their own. Their folder appears with the first of them.
		keptLogs := filepath.Join(n.StateDir, "cluster", "logs")
		countDirs(n.StateDir, 3, func(dir string, entries int) {
			if strings.HasPrefix(dir, keptLogs) {
				return
			}
			if _, err := os.Stat(keptLogs); err == nil && dir == filepath.Dir(keptLogs) {
				entries--
			}
			if strings.HasSuffix(dir, "/engine") || strings.Contains(dir, "blobs") || strings.Contains(dir, "raft") || strings.Contains(dir, "content") {
				return
			}
			add("entries below "+strings.TrimPrefix(dir, n.StateDir), entries)
		})
		if pid, err := supervisorPID(n); err == nil {
			countSupervisor(pid, add)
		}
	}
	return out
}

const (
	supervisorSockets = "supervisor sockets"
	// spareConnections is by how many a daemon's idle connections to its supervisor can grow: it keeps one to eight between calls.
	spareConnections = 7
)

// countSupervisor counts sockets apart from the other descriptors, because only their number may grow.
func countSupervisor(pid int, add func(string, int)) {
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // The pattern is valid.
	for _, descriptor := range descriptors {
		target, err := os.Readlink(descriptor)
		switch {
		case err != nil: // closed meanwhile
		case strings.HasPrefix(target, "socket:"):
			add(supervisorSockets, 1)
		default:
			add("supervisor descriptors", 1)
		}
	}
}

func countNetwork(n *dev.Node, add func(string, int)) {
	ns, err := link.OpenNS(filepath.Join("/run/netns", n.Namespace))
	if err != nil {
		return
	}
	defer ns.Close()
	if h, err := link.Dial(ns); err == nil {
		links, _ := h.Links()
		add("devices", len(links))
		h.Close()
	}
	c, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		return
	}
	tables, _ := c.ListTables()
	for _, t := range tables {
		sets, _ := c.GetSets(t)
		for _, s := range sets {
			if s.Dynamic {
				continue
			}
			elements, _ := c.GetSetElements(s)
			add("nft "+t.Name+" "+s.Name, len(elements))
		}
	}
}

// countDirs calls f for a directory and those below it, down to depth.
func countDirs(dir string, depth int, f func(dir string, entries int)) {
	list, err := os.ReadDir(dir)
	if err != nil {
		return
	}
	f(dir, len(list))
	if depth == 0 {
		return
	}
	for _, e := range list {
		if e.Type()&fs.ModeDir != 0 {
			countDirs(filepath.Join(dir, e.Name()), depth-1, f)
		}
	}
}

// growth is what is more now than before. Directories that came or went whole are found by their parents.
func growth(before, after map[string]int) map[string]string {
	out := map[string]string{}
	for k, v := range after {
		if strings.HasSuffix(k, supervisorSockets) && v <= before[k]+spareConnections {
			continue
		}
		if b, ok := before[k]; v > b && (ok || !strings.Contains(k, "entries below")) {
			out[k] = fmt.Sprintf("%d → %d", b, v)
		}
	}
	return out
}
