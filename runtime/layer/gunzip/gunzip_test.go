package gunzip

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/iotest"

	klauspost "github.com/klauspost/compress/gzip"
)

const plainHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"

func pack(t testing.TB, b []byte, level int, h gzip.Header) []byte {
	var out bytes.Buffer
	z, err := gzip.NewWriterLevel(&out, level)
	if err != nil {
		t.Fatal(err)
	}
	z.Header = h
	if _, err = z.Write(b); errors.Join(err, z.Close()) != nil {
		t.Fatal("cannot compress")
	}
	return out.Bytes()
}

func readAll(r io.Reader, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// sample has literals so rare that their codes are long, and matches of every length and distance.
func sample(size int) []byte {
	r, b := rand.New(rand.NewPCG(1, 2)), []byte{0}
	for len(b) < size {
		for range r.IntN(30) {
			b = append(b, byte(r.ExpFloat64()*8))
		}
		distance := 1 + r.IntN(min(len(b), 1<<r.IntN(16)))
		for range r.IntN(1 << r.IntN(10)) {
			b = append(b, b[len(b)-distance])
		}
	}
	return b[:size]
}

func member(blocks, content []byte) []byte {
	b := binary.LittleEndian.AppendUint32(append([]byte(plainHeader), blocks...), crc32.ChecksumIEEE(content))
	return binary.LittleEndian.AppendUint32(b, uint32(len(content)))
}

// compare fails unless both decoders refuse a stream or give the same.
func compare(t *testing.T, stream []byte) {
	want, wantErr := readAll(gzip.NewReader(bytes.NewReader(stream)))
	got, err := readAll(NewReader(bytes.NewReader(stream)))
	if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got, want) {
		t.Fatalf("%x: %d bytes, %v; want %d, %v", stream, len(got), err, len(want), wantErr)
	}
}

// compareBlocks gives blocks the right checksum, so that it does not hide how they are decoded.
func compareBlocks(t *testing.T, blocks []byte) {
	r := bytes.NewReader(blocks)
	content, _ := io.ReadAll(flate.NewReader(r))
	compare(t, member(blocks[:len(blocks)-r.Len()], content))
}

func TestMembers(t *testing.T) {
	var stream, want []byte
	for _, level := range []int{gzip.NoCompression, gzip.HuffmanOnly, gzip.BestSpeed, gzip.DefaultCompression} {
		for _, b := range [][]byte{nil, []byte("abababababab"), sample(2 * outSize), make([]byte, outSize), bytes.Repeat(sample(window), 9)} {
			stream = append(stream, pack(t, b, level, gzip.Header{Name: "n", Comment: "c", Extra: make([]byte, 3000)})...)
			want = append(want, b...)
		}
	}
	for i, wrap := range []func(io.Reader) io.Reader{iotest.HalfReader, iotest.DataErrReader, iotest.OneByteReader, func(r io.Reader) io.Reader { return r }} {
		if got, err := readAll(NewReader(wrap(bytes.NewReader(stream)))); err != nil || !bytes.Equal(got, want) {
			t.Errorf("reader %d: %d bytes of %d, %v", i, len(got), len(want), err)
		}
	}
}

func smallStreams(t testing.TB) [][]byte {
	header := []byte(plainHeader)
	header[3] = 2
	header = binary.LittleEndian.AppendUint16(header, uint16(crc32.ChecksumIEEE(header)))
	return [][]byte{pack(t, sample(500), 6, gzip.Header{}), pack(t, sample(9), 0, gzip.Header{Name: "n", Extra: []byte("x")}),
		append(header, pack(t, []byte("abababababab"), 6, gzip.Header{})[len(plainHeader):]...)}
}

func TestDamage(t *testing.T) {
	for _, stream := range smallStreams(t) {
		compare(t, append(slices.Clone(stream), 0))
		for i := 1; i < len(stream); i++ {
			if _, err := readAll(NewReader(bytes.NewReader(stream[:i]))); err != io.ErrUnexpectedEOF {
				t.Errorf("%d of %d bytes: %v", i, len(stream), err)
			}
			if _, err := readAll(NewReader(io.MultiReader(bytes.NewReader(stream[:i+1]), iotest.ErrReader(os.ErrClosed)))); err != os.ErrClosed {
				t.Errorf("failure after %d bytes: %v", i+1, err)
			}
			damaged := slices.Clone(stream)
			damaged[i] ^= 1 << (i % 8)
			compare(t, damaged)
			compareBlocks(t, damaged[len(plainHeader):])
		}
	}
}

func TestMatchStaysInItsMember(t *testing.T) {
	var blocks bytes.Buffer
	content := sample(500)
	w, _ := flate.NewWriterDict(&blocks, 6, content)
	if _, err := w.Write(content); errors.Join(err, w.Close()) != nil {
		t.Fatal("cannot compress")
	}
	stream := append(pack(t, content, 6, gzip.Header{}), member(blocks.Bytes(), content)...)
	if _, err := readAll(NewReader(bytes.NewReader(stream))); err != errCorrupt {
		t.Errorf("got %v, want %v", err, errCorrupt)
	}
}

func FuzzReader(f *testing.F) {
	for _, stream := range smallStreams(f) {
		f.Add(stream)
	}
	f.Fuzz(func(t *testing.T, stream []byte) {
		compare(t, stream)
		compareBlocks(t, stream[min(len(stream), len(plainHeader)):])
	})
}

func BenchmarkReader(b *testing.B) {
	program, err := os.ReadFile(os.Args[0])
	if err != nil {
		b.Fatal(err)
	}
	stream := pack(b, program, gzip.DefaultCompression, gzip.Header{})
	for name, open := range map[string]func(io.Reader) (io.Reader, error){
		"gunzip":    func(r io.Reader) (io.Reader, error) { return NewReader(r) },
		"standard":  func(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) },
		"klauspost": func(r io.Reader) (io.Reader, error) { return klauspost.NewReader(r) },
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(program)))
			for b.Loop() {
				r, err := open(bytes.NewReader(stream))
				if err == nil {
					_, err = io.Copy(io.Discard, r)
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
