package logship

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
)

const (
	gelfChunk     = 1408 // with its header it fits a usual MTU
	gelfMaxChunks = 128  // the protocol's limit
)

type compressor interface {
	io.WriteCloser
	Reset(io.Writer)
}

// gelf writes Graylog's format 1.1: over TCP ended by a zero byte, over UDP compressed and in chunks.
func gelf(s source) protocol {
	c := s.container
	fields := map[string]any{"version": "1.1", "host": s.hostname, "_container_id": c.ID, "_container_name": c.Name, "_image_id": c.Image,
		"_image_name": c.Config.Image, "_command": strings.Join(slices.Concat(c.Config.Entrypoint, c.Config.Cmd), " "), "_tag": s.tag, "_created": c.Created}
	for k, v := range s.extra {
		fields["_"+strings.TrimPrefix(k, "_")] = v
	}
	kind, level := s.opts["gelf-compression-type"], s.opts.number("gelf-compression-level", gzip.BestSpeed)
	compressors := sync.Pool{New: func() any { // one takes a megabyte, which a quiet container gives back
		if kind == "zlib" {
			z, _ := zlib.NewWriterLevel(nil, level) // the level is checked
			return z
		}
		z, _ := gzip.NewWriterLevel(nil, level)
		return z
	}}
	return func(conn net.Conn, m message) error {
		if len(m.Text) == 0 { // collectors refuse it
			return nil
		}
		fields["short_message"], fields["level"], fields["timestamp"] = string(m.Text), m.severity(), float64(m.Time.UnixMilli())/1000
		b, err := json.Marshal(fields)
		switch {
		case err != nil:
			return err
		case s.addr.Network == "tcp":
			_, err = conn.Write(append(b, 0))
			return err
		case kind == "none":
			return writeChunks(conn, b)
		}
		var packed bytes.Buffer
		z := compressors.Get().(compressor)
		defer compressors.Put(z)
		z.Reset(&packed)
		_, err = z.Write(b)
		if err := errors.Join(err, z.Close()); err != nil {
			return err
		}
		return writeChunks(conn, packed.Bytes())
	}
}

func writeChunks(conn io.Writer, b []byte) error {
	chunks := slices.Collect(slices.Chunk(b, gelfChunk))
	if len(chunks) > gelfMaxChunks {
		return syscall.EMSGSIZE
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // it does not fail
	for i, chunk := range chunks {
		if len(chunks) > 1 {
			chunk = slices.Concat([]byte{0x1e, 0x0f}, id[:], []byte{byte(i), byte(len(chunks))}, chunk)
		}
		if _, err := conn.Write(chunk); err != nil {
			return err
		}
	}
	return nil
}
