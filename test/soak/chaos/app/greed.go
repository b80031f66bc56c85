package main

import (
	"context"
	"crypto/rand"
	"os"
	"runtime"
	"syscall"
	"time"
)

const mebibyte = 1 << 20

// hogMemory takes much at once and then leaks 10 MiB a second, so its node is short of memory for a while before it has none. Its ceiling is
// above the cap of that node, and protects the machine should the cap be missing.
func hogMemory(ctx context.Context) {
	const (
		atOnceMiB  = 320
		ceilingMiB = 1024
	)
	for taken := 0; taken < ceilingMiB && ctx.Err() == nil; taken++ {
		_, err := syscall.Mmap(-1, 0, mebibyte, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON|syscall.MAP_POPULATE)
		must(err)
		if taken > atOnceMiB {
			time.Sleep(100 * time.Millisecond)
		}
	}
	<-ctx.Done()
}

// strain keeps all processors busy, and the disk with both large and small synced writes.
func strain(ctx context.Context) {
	for range runtime.NumCPU() {
		go func() {
			for ctx.Err() == nil {
			}
		}()
	}
	// The writers must not have to wait for the goroutines that spin.
	runtime.GOMAXPROCS(runtime.NumCPU() + 2)
	go rewrite(ctx, "/large", 128, mebibyte)
	rewrite(ctx, "/small", 1, 4096)
}

// rewrite writes and syncs a file again and again.
func rewrite(ctx context.Context, path string, blocks, blockSize int) {
	block := make([]byte, blockSize)
	rand.Read(block)
	for ctx.Err() == nil {
		file, err := os.Create(path)
		must(err)
		for range blocks {
			_, err := file.Write(block)
			must(err)
		}
		must(file.Sync())
		must(file.Close())
	}
}
