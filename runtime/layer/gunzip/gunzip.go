// Package gunzip reads gzip streams (RFC 1952 and 1951), which is the largest part of a pull.
//
// Go's libraries take their input byte by byte, so as never to read past the end of a stream. A layer is read to its end anyway, so this
// decoder loads and copies whole words between buffers of its own. It uses neither unsafe nor assembly, its memory is fixed, and it is
// fuzzed against compress/gzip.
package gunzip

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
)

const (
	inSize  = 64 << 10
	outSize = 256 << 10
	window  = 32 << 10 // how far back a match may reach
	// lookahead is more than the longest header of a block. So much input is there before each step, with zeros in place of what the
	// stream lacks: whether a step went past the end is checked once, after it.
	lookahead = 1 << 10
	maxName   = 512 // of a file name or comment, as in compress/gzip
)

var (
	errHeader   = errors.New("gzip: invalid header")
	errChecksum = errors.New("gzip: invalid checksum")
	errCorrupt  = errors.New("gzip: corrupt data")
)

// Reader decompresses all members of a stream.
type Reader struct {
	src    io.Reader
	srcErr error
	step   func(*Reader) error // decodes what comes next
	err    error

	bit, end      int // in: the next bit, and the number of bytes
	read, written int // out: what lies between is still to be returned
	first         int // out: the first byte that a match may refer to
	crc, size     uint32

	final  bool // the block is its member's last
	fixed  bool // the tables hold the fixed codes
	stored int  // bytes left of an uncompressed block

	literals, distances table
	in                  [inSize + 2*lookahead]byte
	out                 [outSize + 512]byte // the last match may end beyond outSize
}

// NewReader reads the first header of r.
func NewReader(r io.Reader) (*Reader, error) {
	z := &Reader{src: r, step: (*Reader).header}
	if err := z.advance(); err != nil {
		return nil, err
	}
	return z, nil
}

// Read implements io.Reader. Checksums come last: what it returned is verified only at io.EOF.
func (z *Reader) Read(p []byte) (int, error) {
	for z.read == z.written && z.err == nil {
		z.err = z.advance()
	}
	if z.err != nil {
		return 0, z.err
	}
	n := copy(p, z.out[z.read:z.written])
	z.read += n
	return n, nil
}

// advance takes one step. All earlier output has been returned.
func (z *Reader) advance() error {
	if z.written >= outSize {
		gone := z.written - window
		copy(z.out[:], z.out[gone:z.written])
		z.read, z.written, z.first = window, window, max(z.first-gone, 0)
	}
	z.fill()
	err := z.step(z)
	if z.overrun() {
		if err = z.srcErr; err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
	}
	z.crc = crc32.Update(z.crc, crc32.IEEETable, z.out[z.read:z.written])
	z.size += uint32(z.written - z.read)
	return err
}

func (z *Reader) overrun() bool { return z.bit > 8*z.end }

// fill provides the lookahead.
func (z *Reader) fill() {
	if z.end-z.bit/8 >= lookahead || z.srcErr != nil {
		return
	}
	z.end, z.bit = copy(z.in[:], z.in[z.bit/8:z.end]), z.bit%8
	for z.end < lookahead && z.srcErr == nil {
		var n int
		n, z.srcErr = z.src.Read(z.in[z.end : inSize-lookahead])
		z.end += n
	}
	clear(z.in[z.end:][:lookahead])
}

// peek returns the next 57 bits or more.
func (z *Reader) peek() uint64 { return binary.LittleEndian.Uint64(z.in[z.bit/8:]) >> (z.bit % 8) }

// take consumes up to 32 bits.
func (z *Reader) take(n int) uint32 {
	v := z.peek() & (1<<n - 1)
	z.bit += n
	return uint32(v)
}

func (z *Reader) alignToByte() { z.bit = (z.bit + 7) &^ 7 }

// header begins a member.
func (z *Reader) header() error {
	const magic, hasCRC, hasExtra, hasName, hasComment = 0x088b1f, 2, 4, 8, 16
	if z.bit == 8*z.end {
		return z.srcErr
	}
	var crc uint32
	field := func(bytes int) uint32 {
		if z.fill(); z.overrun() {
			return 0
		}
		crc = crc32.Update(crc, crc32.IEEETable, z.in[z.bit/8:][:bytes])
		return z.take(8 * bytes)
	}
	if field(3) != magic {
		return errHeader
	}
	flags := field(1)
	field(4) // time
	field(2) // level and system
	if flags&hasExtra != 0 {
		for range field(2) {
			field(1)
		}
	}
	for _, text := range []uint32{hasName, hasComment} {
		for n := 1; flags&text != 0 && field(1) != 0; n++ {
			if n == maxName {
				return errHeader
			}
		}
	}
	if want := crc & 0xffff; flags&hasCRC != 0 && field(2) != want {
		return errHeader
	}
	z.crc, z.size, z.first, z.final, z.step = 0, 0, z.written, false, (*Reader).block
	return nil
}

// trailer ends a member.
func (z *Reader) trailer() error {
	z.alignToByte()
	if crc, size := z.take(32), z.take(32); crc != z.crc || size != z.size {
		return errChecksum
	}
	z.step = (*Reader).header
	return nil
}
