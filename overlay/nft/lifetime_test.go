package nft

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestADelayEndsInTheKernel(t *testing.T) {
	_, s := testSyncer(t)
	table := meshTable(false)
	delayed := table.Set("delayed")
	key := PortKey(unix.IPPROTO_TCP, 80)

	if delayed.lifetime != 30*time.Second {
		t.Fatalf("a delay lasts %v, want 30s", delayed.lifetime)
	}
	delayed.lifetime = 2 * time.Second

	sync := func(full bool) (changed bool) {
		t.Helper()

		changed, err := s.Sync(table, full)
		if err != nil {
			t.Fatal(err)
		}
		return changed
	}
	isDelayed := func() bool {
		t.Helper()

		inKernel, err := s.dumpElements(table, delayed)
		if err != nil {
			t.Fatal(err)
		}
		return len(inKernel) > 0
	}

	delayed.Put(key, "")
	sync(false)
	for deadline := time.Now().Add(time.Minute); isDelayed(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the delay does not end")
		}
	}

	if sync(true) || isDelayed() {
		t.Error("the repair of drift has renewed the delay")
	}

	delayed.Delete(key)
	sync(false)

	delayed.Put(key, "")
	if !sync(true) {
		t.Error("the next delay of the port was not written")
	}
}
