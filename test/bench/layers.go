package main

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/opencontainers/go-digest"
	specs "github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// corpus is what files in layers are cut from: the compiler and sources of the installed Go, and random bytes for what is compressed
// already. It shrinks as much as common images do, and is longer than any compressor looks back.
type corpus []byte

func newCorpus(ctx context.Context) (corpus, error) {
	out, err := exec.CommandContext(ctx, "go", "env", "GOROOT", "GOTOOLDIR").Output()
	if err != nil {
		return nil, fmt.Errorf("find Go's files: %w", err)
	}
	root, tools, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	files, _ := filepath.Glob(filepath.Join(root, "src/*/*.go"))
	c := make(corpus, 9<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(c) // never fails
	for _, f := range append(files, filepath.Join(tools, "compile")) {
		b, err := os.ReadFile(f)
		if err != nil {
			return nil, err
		}
		c = append(c, b...)
	}
	return c, nil
}

// blob is the concatenation of its parts, which may share their memory.
type blob struct {
	ocispec.Descriptor
	parts [][]byte
}

func newBlob(mediaType string, parts ...[]byte) blob {
	sum, size := digest.SHA256.Digester(), 0
	for _, p := range parts {
		sum.Hash().Write(p)
		size += len(p)
	}
	return blob{ocispec.Descriptor{MediaType: mediaType, Digest: sum.Digest(), Size: int64(size)}, parts}
}

// packedLayer is a compressed layer.
type packedLayer struct {
	blob
	diffID digest.Digest
}

// layer makes an archive of files, a hundred to a directory, in gzip and in zstd. Their sizes are spread evenly on a logarithmic scale.
func (c corpus) layer(seed, files int, smallest, largest float64) (gz, zs packedLayer, err error) {
	var gzipped, zstded bytes.Buffer
	g := gzip.NewWriter(&gzipped)
	z, err := zstd.NewWriter(&zstded, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return gz, zs, err
	}
	r, sum := rand.New(rand.NewPCG(uint64(seed), 1)), digest.SHA256.Digester()
	w, rest := tar.NewWriter(io.MultiWriter(g, z, sum.Hash())), c[r.IntN(len(c)):]
	for n := 0; n < files && err == nil; n++ {
		dir := fmt.Sprintf("usr/share/l%d/d%d/", seed, n/100)
		if n%100 == 0 {
			err = w.WriteHeader(&tar.Header{Name: dir, Mode: 0o755})
		}
		size := int(smallest * math.Pow(largest/smallest, r.Float64()))
		if size > len(rest) {
			rest = c
		}
		herr := w.WriteHeader(&tar.Header{Name: fmt.Sprint(dir, "f", n), Mode: 0o644, Size: int64(size)})
		_, werr := w.Write(rest[:size])
		rest, err = rest[size:], errors.Join(err, herr, werr)
	}
	err = errors.Join(err, w.Close(), g.Close(), z.Close())
	return packedLayer{newBlob(ocispec.MediaTypeImageLayerGzip, gzipped.Bytes()), sum.Digest()},
		packedLayer{newBlob(ocispec.MediaTypeImageLayerZstd, zstded.Bytes()), sum.Digest()}, err
}

// hugeLayer makes a gzip layer of equal files of 30 MB. Their content is compressed once, as a gzip member that the blob repeats.
func (c corpus) hugeLayer(files int) (l packedLayer, err error) {
	member := func(b []byte) []byte {
		var out bytes.Buffer
		z := gzip.NewWriter(&out)
		_, werr := z.Write(b)
		err = errors.Join(err, werr, z.Close())
		return out.Bytes()
	}
	content := c[:min(len(c), 30e6)&^511] // whole blocks of tar
	compressed := member(content)
	var plain, packed [][]byte
	for n := range files {
		var header bytes.Buffer
		if err := tar.NewWriter(&header).WriteHeader(&tar.Header{Name: fmt.Sprint("f", n), Mode: 0o644, Size: int64(len(content))}); err != nil {
			return l, err
		}
		plain, packed = append(plain, header.Bytes(), content), append(packed, member(header.Bytes()), compressed)
	}
	end, id := make([]byte, 1024), make(chan digest.Digest)
	go func() { id <- newBlob("", append(plain, end)...).Digest }()
	l = packedLayer{newBlob(ocispec.MediaTypeImageLayerGzip, append(packed, member(end))...), <-id}
	return l, err
}

// serveImage offers one image until the server is closed. Unlike package registry it neither copies blobs nor hashes them again.
func (b *bench) serveImage(layers ...packedLayer) (ref string, srv *http.Server, err error) {
	image := ocispec.Image{Platform: ocispec.Platform{OS: "linux", Architecture: runtime.GOARCH}, RootFS: ocispec.RootFS{Type: "layers"}}
	manifest := ocispec.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageManifest}
	blobs := map[string]blob{}
	for _, l := range layers {
		image.RootFS.DiffIDs, manifest.Layers = append(image.RootFS.DiffIDs, l.diffID), append(manifest.Layers, l.Descriptor)
		blobs[l.Digest.String()] = l.blob
	}
	document := func(mediaType string, v any) blob {
		text, _ := json.Marshal(v) // plain data
		d := newBlob(mediaType, text)
		blobs[d.Digest.String()] = d
		return d
	}
	manifest.Config = document(ocispec.MediaTypeImageConfig, image).Descriptor
	blobs["latest"] = document(manifest.MediaType, manifest)
	l, err := net.Listen("tcp", net.JoinHostPort(b.HostAddr().String(), "0"))
	if err != nil {
		return "", nil, err
	}
	srv = &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		found, ok := blobs[path.Base(r.URL.Path)]
		if !ok || strings.Contains(r.URL.Path, "/referrers/") {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", found.MediaType)
		w.Header().Set("Content-Length", strconv.FormatInt(found.Size, 10))
		w.Header().Set("Docker-Content-Digest", found.Digest.String())
		for _, p := range found.parts {
			_, _ = w.Write(p) // the client reports it
		}
	})}
	go func() { _ = srv.Serve(l) }() // ends with Close
	return l.Addr().String() + "/layers:latest", srv, nil
}
