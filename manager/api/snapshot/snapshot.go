// Package snapshot is the framing of the store's snapshots, which backups hold too. The store gives the chunks their meaning.
//
// A snapshot is a stream of chunks, each a length (4 bytes, big endian) and a SnapshotChunk: header, cluster, nodes, networks,
// dependencies, services, tasks, quarantine, end. The end holds the SHA-256 of all bytes before it.
package snapshot

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"io"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// maxChunk bounds one object with all its revisions.
const maxChunk = 64 << 20

// Writer keeps its first error for Close.
type Writer struct {
	w      *bufio.Writer
	sum    hash.Hash
	buf    []byte
	chunks uint64
	err    error
}

// NewWriter begins a snapshot. The first chunk must be the header.
func NewWriter(w io.Writer) *Writer {
	return &Writer{w: bufio.NewWriterSize(w, 1<<16), sum: sha256.New()}
}

// Put writes a chunk.
func (c *Writer) Put(m *api.SnapshotChunk) {
	if c.err != nil {
		return
	}
	c.buf = append(c.buf[:0], 0, 0, 0, 0)
	c.buf, c.err = proto.MarshalOptions{Deterministic: true}.MarshalAppend(c.buf, m)
	if c.err != nil {
		return
	}
	binary.BigEndian.PutUint32(c.buf, uint32(len(c.buf)-4))
	c.sum.Write(c.buf)
	c.chunks++
	_, c.err = c.w.Write(c.buf)
}

// Close writes the end.
func (c *Writer) Close() error {
	c.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_End{End: &api.SnapshotEnd{Chunks: c.chunks, Sha256: c.sum.Sum(nil)}}})
	if c.err != nil {
		return c.err
	}
	return c.w.Flush()
}

// Read passes each chunk but the end to load, with its number. What load got is whole only if Read returns nil.
func Read(r io.Reader, load func(n uint64, m *api.SnapshotChunk) error) error {
	cr := &reader{r: bufio.NewReaderSize(r, 1<<16), sum: sha256.New()}
	for n := uint64(0); ; n++ {
		before := cr.sum.Sum(nil)
		m, err := cr.next()
		if err != nil {
			return Damaged("chunk %d: %v", n, err)
		}
		if end := m.GetEnd(); end != nil {
			if end.Chunks != n || !bytes.Equal(end.Sha256, before) {
				return Damaged("checksum does not match after %d chunks", n)
			}
			if _, err := cr.r.ReadByte(); !errors.Is(err, io.EOF) {
				return Damaged("bytes follow the end")
			}
			return nil
		}
		if (n == 0) != (m.GetHeader() != nil) {
			return Damaged("chunk %d: the header must come first and once", n)
		}
		if err := load(n, m); err != nil {
			return err
		}
	}
}

// Damaged is the error of a snapshot that is not as it was written.
func Damaged(format string, args ...any) error {
	return errkind.DataLoss("raft snapshot is damaged: "+format, args...)
}

type reader struct {
	r   *bufio.Reader
	sum hash.Hash
	buf bytes.Buffer
}

func (c *reader) next() (*api.SnapshotChunk, error) {
	var head [4]byte
	if _, err := io.ReadFull(c.r, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxChunk {
		return nil, errors.New("its length is out of bounds")
	}
	c.buf.Reset() // grows with what is read, not with what the length claims
	if _, err := io.CopyN(&c.buf, c.r, int64(size)); err != nil {
		return nil, err
	}
	c.sum.Write(head[:])
	c.sum.Write(c.buf.Bytes())
	m := &api.SnapshotChunk{}
	return m, proto.Unmarshal(c.buf.Bytes(), m)
}
