package link

import (
	"strings"

	"golang.org/x/sys/unix"
)

// SysctlMonitor reports whether settings below /proc/sys/net changed that the kernel does not announce. It reads their files: a list of
// devices would cost the square of their number, because the kernel searches all namespaces for the other end of each veth. The files
// stay open, because opening one costs several times as much as reading it. Not safe for concurrent use.
type SysctlMonitor struct {
	files     map[*NS][]sysctlFile
	keepBelow uint64 // descriptors from this number on are closed at once
}

type sysctlFile struct {
	key   string
	value string // empty if the file is missing
	fd    int    // -1: not open
}

// MonitorSysctls watches the settings that the audit saw. The monitor leaves the upper half of the process's file descriptors to
// others, and takes none before the first call of Changed.
func (a *Audit) MonitorSysctls() *SysctlMonitor {
	var limit unix.Rlimit
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) // without an answer no file stays open
	m := &SysctlMonitor{files: map[*NS][]sysctlFile{}, keepBelow: limit.Cur / 2}
	a.mu.Lock()
	defer a.mu.Unlock()
	for ns, values := range a.sysctls {
		for key, value := range values {
			m.files[ns] = append(m.files[ns], sysctlFile{key: key, value: value, fd: -1})
		}
	}
	return m
}

// Changed reports whether a setting has another value than the audit saw, or its namespace cannot be entered.
func (m *SysctlMonitor) Changed() (changed bool) {
	for ns, files := range m.files {
		err := ns.Do(func() error {
			changed = m.differ(files)
			return nil
		})
		if changed || err != nil {
			return true
		}
	}
	return false
}

// differ runs inside the namespace of the files.
func (m *SysctlMonitor) differ(files []sysctlFile) bool {
	dirs := sysctlDirs{}
	defer dirs.close()
	for i := range files {
		f := &files[i]
		fd := f.fd
		if fd < 0 {
			fd = dirs.open(f.key)
		}
		value, _ := readValue(fd) // empty if the file is missing
		switch {
		case fd == f.fd:
		case uint64(fd) < m.keepBelow: // the kernel hands out the lowest free number
			f.fd = fd
		default:
			unix.Close(fd)
		}
		if value != f.value {
			return true
		}
	}
	return false
}

// Close closes the files.
func (m *SysctlMonitor) Close() {
	for _, files := range m.files {
		for _, f := range files {
			if f.fd >= 0 {
				unix.Close(f.fd)
			}
		}
	}
	m.files = nil
}

// sysctlDirs holds "ipv4" and its siblings open, because each lookup of one walks the entries of all namespaces.
type sysctlDirs map[string]int

// open returns a descriptor of the key's file, or -1.
func (d sysctlDirs) open(key string) int {
	first, rest, _ := strings.Cut(key, "/")
	if _, known := d[first]; !known {
		d[first], _ = unix.Open("/proc/sys/net/"+first, unix.O_PATH|unix.O_CLOEXEC, 0)
	}
	fd, _ := unix.Openat(d[first], rest, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	return fd
}

func (d sysctlDirs) close() {
	for _, fd := range d {
		if fd >= 0 {
			unix.Close(fd)
		}
	}
}
