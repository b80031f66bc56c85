package link

import (
	"errors"
	"fmt"
	"testing"

	"golang.org/x/sys/unix"
)

// The kernel marks a list during which a device came or went. A Socket reports that, and a Conn reads the list anew.
func TestListWhileDevicesChange(t *testing.T) {
	ns, c := testNS(t)
	other, err := Dial(ns)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	made := 0
	add := func() error {
		made++
		return other.AddBridge(End{Name: fmt.Sprint("b", made)})
	}
	const before = 100 // their list takes several reads
	for range before {
		if err := add(); err != nil {
			t.Fatal(err)
		}
	}

	err = c.Socket.Dump(listLinks(), func(uint16, []byte) error {
		if made > before {
			return nil
		}
		return add()
	})
	if !errors.Is(err, unix.EINTR) {
		t.Fatalf("a list during which a device was made: %v, want EINTR", err)
	}

	done := make(chan error, 1)
	go func() {
		var err error
		for range dumpTries - 1 { // each spoils one try at most
			err = errors.Join(err, add())
		}
		done <- err
	}()
	for len(done) == 0 {
		if links, err := c.Links(); err != nil || len(links) <= before {
			t.Errorf("%d devices, %v; want more than %d", len(links), err, before)
			break
		}
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}
