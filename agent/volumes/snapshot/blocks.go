package snapshot

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"runtime"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	blockBytes = 32 << 10         // has one hash
	readBytes  = 8 * blockBytes   // stay in the processor's cache until they are hashed
	spanBytes  = 256 * blockBytes // one worker's share at a time
	sumBytes   = 8
	maxWorkers = 4
	noSum      = 1 // matches no block
)

var (
	buffers = sync.Pool{New: func() any { return new([readBytes]byte) }}
	zeroSum = sync.OnceValue(func() uint64 { return xxhash.Sum64(make([]byte, blockBytes)) })
)

// sumOf is 0 for a block of zeros. So a new file of sums describes a copy that is all hole, and holes stay holes.
func sumOf(block []byte) uint64 { return xxhash.Sum64(block) ^ zeroSum() }

// sumsOf is the length of the hashes of so many bytes.
func sumsOf(size int64) int64 { return (size + blockBytes - 1) / blockBytes * sumBytes }

// sumFile has the hashes of one file's blocks.
type sumFile interface {
	io.ReaderAt
	io.WriterAt
}

// syncBlocks writes the blocks of a file whose hashes are not those in sums, and puts the new ones there.
func syncBlocks(ctx context.Context, to io.WriterAt, from *os.File, sums sumFile, size int64) error {
	if size <= spanBytes {
		return syncSpan(to, from, sums, 0, size)
	}
	g, spans := errgroup.WithContext(ctx)
	g.SetLimit(min(runtime.GOMAXPROCS(0), maxWorkers))
	for at := int64(0); at < size && spans.Err() == nil; at += spanBytes {
		g.Go(func() error { return syncSpan(to, from, sums, at, min(at+spanBytes, size)) })
	}
	return errors.Join(g.Wait(), context.Cause(ctx))
}

func syncSpan(to io.WriterAt, from *os.File, sums sumFile, start, end int64) error {
	known := make([]byte, sumsOf(end-start))
	at := start / blockBytes * sumBytes
	if _, err := sums.ReadAt(known, at); err != nil && err != io.EOF {
		return err
	}
	data, err := unix.Seek(fd(from), start, unix.SEEK_DATA)
	isHole := errors.Is(err, unix.ENXIO) || err == nil && data >= end
	if isHole && !slices.ContainsFunc(known, func(b byte) bool { return b != 0 }) {
		return nil
	}
	before := slices.Clone(known)
	copied := copySpan(to, from, start, end, known)
	if slices.Equal(known, before) {
		return copied
	}
	_, err = sums.WriteAt(known, at)
	return errors.Join(copied, err)
}

// copySpan writes the blocks whose hashes are not those in sums, and puts the new ones there.
func copySpan(to io.WriterAt, from *os.File, start, end int64, sums []byte) error {
	buffer := buffers.Get().(*[readBytes]byte)
	defer buffers.Put(buffer)
	for at := start; at < end; at += readBytes {
		data := buffer[:min(readBytes, end-at)]
		n, err := from.ReadAt(data, at)
		if err != nil && err != io.EOF {
			return err
		}
		clear(data[n:]) // it was cut meanwhile, and the next pass sees that
		offset := at
		for block := range slices.Chunk(data, blockBytes) {
			if sum := sumOf(block); sum != binary.LittleEndian.Uint64(sums) {
				if _, err := to.WriteAt(block, offset); err != nil {
					binary.LittleEndian.PutUint64(sums, noSum)
					return err
				}
				binary.LittleEndian.PutUint64(sums, sum)
			}
			offset += blockBytes
			sums = sums[sumBytes:]
		}
	}
	return nil
}
