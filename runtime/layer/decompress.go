package layer

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"weak"

	"github.com/containerd/errdefs"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

const (
	zstdWindow = 128 << 20 // what zstd --long=27 writes; a decoder holds two windows
	peekBytes  = 512
)

// Decompress recognises gzip, zstd and plain archives by their first bytes, whatever the media type said, and bounds the ratio.
func Decompress(r io.Reader) (io.ReadCloser, error) { return decompress(r, false) }

// DecompressUnchecked is Decompress without zstd's checksum, for a caller that compares the digest of the result.
func DecompressUnchecked(r io.Reader) (io.ReadCloser, error) { return decompress(r, true) }

func decompress(r io.Reader, unchecked bool) (io.ReadCloser, error) {
	raw := &counter{r: r}
	br := bufio.NewReaderSize(raw, 64<<10)
	head, err := br.Peek(peekBytes)
	if err != nil && err != io.EOF {
		return nil, err
	}
	switch {
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		z, err := gzip.NewReader(br)
		if err != nil {
			return nil, fmt.Errorf("gzip: %v: %w", err, errdefs.ErrInvalidArgument)
		}
		return &ratio{in: raw, r: z}, nil
	case bytes.HasPrefix(head, []byte{0x28, 0xb5, 0x2f, 0xfd}), isSkippable(head):
		z, err := openZstd(br, unchecked)
		if err != nil {
			return nil, fmt.Errorf("zstd: %v: %w", err, errdefs.ErrInvalidArgument)
		}
		return &ratio{in: raw, r: z, close: func() { closeZstd(z) }}, nil
	case bytes.HasPrefix(head, []byte("BZh")), bytes.HasPrefix(head, []byte{0xfd, '7', 'z', 'X', 'Z'}):
		return nil, fmt.Errorf("layer is compressed with bzip2 or xz; gzip, zstd and none are understood: %w", errdefs.ErrNotImplemented)
	}
	return io.NopCloser(br), nil
}

// spareZstd lets the layers of an image use one decoder in turn. A sync.Pool would keep one for each processor, and over a collection.
var spareZstd atomic.Pointer[weak.Pointer[zstd.Decoder]]

func openZstd(r io.Reader, unchecked bool) (*zstd.Decoder, error) {
	if spare := spareZstd.Swap(nil); spare != nil {
		if z := spare.Value(); z != nil {
			return z, z.ResetWithOptions(r, zstd.IgnoreChecksum(unchecked))
		}
	}
	// With Lowmem the decoder moves its whole window after each megabyte. Without concurrency it has no goroutine to be ended.
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false), zstd.WithDecoderMaxWindow(zstdWindow),
		zstd.IgnoreChecksum(unchecked))
}

func closeZstd(z *zstd.Decoder) {
	if z.Reset(nil) == nil {
		spare := weak.Make(z)
		spareZstd.Store(&spare)
	}
}

// isSkippable recognises the zstd skippable frame that some builders put first.
func isSkippable(b []byte) bool {
	return len(b) >= 4 && b[0]&0xf0 == 0x50 && b[1] == 0x2a && b[2] == 0x4d && b[3] == 0x18
}

type counter struct {
	r io.Reader
	n int64
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	return n, err
}

// ratio refuses decompression bombs.
type ratio struct {
	in    *counter
	r     io.Reader
	n     int64
	close func() // may be nil
}

func (d *ratio) Read(p []byte) (int, error) {
	if d.r == nil {
		return 0, os.ErrClosed
	}
	n, err := d.r.Read(p)
	d.n += int64(n)
	if d.n > ratioFloor && d.n/maxRatio > d.in.n {
		return n, fmt.Errorf("layer expands more than %d times: %w", maxRatio, errdefs.ErrInvalidArgument)
	}
	return n, err
}

func (d *ratio) Close() error {
	if d.close != nil {
		d.close()
	}
	d.r, d.close = nil, nil // the decoder may serve another layer
	return nil
}

// MediaType is the OCI type of a layer that begins with head (four bytes or more).
func MediaType(head []byte) string {
	switch {
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		return ocispec.MediaTypeImageLayerGzip
	case bytes.HasPrefix(head, []byte{0x28, 0xb5, 0x2f, 0xfd}), isSkippable(head):
		return ocispec.MediaTypeImageLayerZstd
	}
	return ocispec.MediaTypeImageLayer
}
