package netbench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"runtime/debug"

	"skein/overlay"
	"skein/runtime/backoff"
)

// tunnelMemory prints this process's memory around one transfer through an encrypted cluster. Both nodes are in this process, and no
// hand-made device is, whose buffers would count too.
func tunnelMemory(ctx context.Context, b *bench) (err error) {
	w := newWorld(b)
	defer func() { err = errors.Join(err, w.close()) }()

	path, err := w.encryptedCluster(ctx)
	if err != nil {
		return err
	}
	if err := reach(ctx, path); err != nil {
		return err
	}

	// Garbage of the setup and of earlier parts would hide what the transfer leaves.
	runtime.GC()
	debug.FreeOSMemory()
	before := ownMiB()

	if _, err := stream(path.from, path.to, 15*b.slice); err != nil {
		return err
	}
	atEnd := ownMiB()

	rest := b.idleFor / 2
	if err := backoff.Sleep(ctx, rest); err != nil {
		return err
	}
	fmt.Printf("  memory of both nodes: %.0f MiB before a transfer, %.0f MiB at its end, %.0f MiB %s later\n", before, atEnd, ownMiB(), rest)
	return nil
}

func ownMiB() float64 { return number("/proc/self/status", "RssAnon:", 0) / 1024 }

// encryptedCluster makes two nodes of the product, and returns the way from a container on one to a server on the other.
func (w *world) encryptedCluster(ctx context.Context) (way, error) {
	ns, err := w.namespaces("h1", "h2")
	if err != nil {
		return way{}, err
	}
	if err := w.cable(ns["h1"], "eth0", "192.0.2.1/24", ns["h2"], "eth0", "192.0.2.2/24"); err != nil {
		return way{}, err
	}

	boxes, err := pathBoxes(ctx, w, overlay.EncryptionOn)
	if err != nil {
		return way{}, err
	}
	return way{tunnelled, boxes[0], netip.MustParseAddrPort("10.10.0.12:80")}, w.serve(boxes[2], 80)
}
