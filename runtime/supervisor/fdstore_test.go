package supervisor

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// TestFDStoreOfFullNode: the next daemon gets the DNS sockets of as many containers as a node may have, with few descriptors to spare.
func TestFDStoreOfFullNode(t *testing.T) {
	const sockets = 2 * maxContainers
	e := newEnv(t)
	e.must(unix.Prlimit(e.supervisorPID(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: sockets + 500, Max: sockets + 500}, nil))
	f, err := os.Open(os.DevNull)
	e.must(err)
	defer f.Close()
	for i := range sockets {
		e.must(e.sup.StoreFD(e.ctx, fmt.Sprint("dns/", i), int(f.Fd())))
	}
	got, err := e.sup.LoadFDs(e.ctx, "dns/")
	closeFDs(slices.Collect(maps.Values(got)))
	if err != nil || len(got) != sockets {
		t.Errorf("%d descriptors, want %d: %v", len(got), sockets, err)
	}
}
