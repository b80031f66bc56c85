package transport

import (
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"
)

// gRPC's own pool has no size between 32 KiB and 1 MiB, and clears a whole buffer before each use. A leader that sends a table of 40 KiB
// to all nodes would take 1 MiB for each of them. With a size for each power of two, a message wastes at most its own length.
//
// The codec uses the pool of the process, which gRPC allows to be replaced only during initialization.
func init() {
	var sizes []int
	for size := 256; size <= 1<<20; size *= 2 {
		sizes = append(sizes, size)
	}
	experimental.SetDefaultBufferPool(mem.NewTieredBufferPool(sizes...))
}
