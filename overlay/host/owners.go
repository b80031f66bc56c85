package host

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// socketOwners caches the process of each socket by inode, so that /proc is walked for new sockets only.
type socketOwners struct {
	mu    sync.Mutex
	known map[uint32]owner
}

// UnknownHolder is the holder of a socket that no visible process has open: a tunnel's, or one in another PID namespace.
const UnknownHolder = "the kernel, or a process that cannot be seen"

// maxOwners is how many are remembered before all are forgotten.
const maxOwners = 4096

type owner struct {
	name string
	pid  int
}

// of finds the processes that have the sockets open.
func (o *socketOwners) of(inodes []uint32) map[uint32]owner {
	o.mu.Lock()
	defer o.mu.Unlock()
	found, missing := map[uint32]owner{}, map[string]uint32{}
	for _, n := range inodes {
		if n == 0 {
			continue
		}
		if k, ok := o.known[n]; ok && (k.pid == 0 || k.lives()) {
			found[n] = k
		} else {
			missing["socket:["+strconv.FormatUint(uint64(n), 10)+"]"] = n
			found[n] = owner{} // a tunnel's socket has no process, and is not looked for again
		}
	}
	if len(missing) > 0 {
		procs, _ := filepath.Glob("/proc/[0-9]*")
		for _, p := range slices.Insert(procs, 0, "/proc/"+strconv.Itoa(os.Getpid())) { // most are its own, and the others may be thousands
			if len(missing) == 0 {
				break
			}
			fds, err := os.ReadDir(p + "/fd")
			if err != nil {
				continue
			}
			for _, fd := range fds {
				target, err := os.Readlink(p + "/fd/" + fd.Name())
				if n, ok := missing[target]; err == nil && ok {
					found[n] = ownerOf(p)
					delete(missing, target)
				}
			}
		}
	}
	if o.known == nil || len(o.known) > maxOwners {
		o.known = map[uint32]owner{}
	}
	maps.Copy(o.known, found)
	return found
}

func ownerOf(proc string) owner {
	comm, _ := os.ReadFile(proc + "/comm")
	pid, _ := strconv.Atoi(filepath.Base(proc))
	return owner{strings.TrimSpace(string(comm)), pid}
}

// lives reports whether the process is still there, under its name.
func (o owner) lives() bool {
	if o.pid == os.Getpid() { // on most nodes it has all the sockets, and this runs every ten seconds
		return true
	}
	comm, err := os.ReadFile("/proc/" + strconv.Itoa(o.pid) + "/comm")
	return err == nil && strings.TrimSpace(string(comm)) == o.name
}
