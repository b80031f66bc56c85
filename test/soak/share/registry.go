package share

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"
	specs "github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/runtime/image/registry"
)

// upstream is a registry that counts what it sends, and to whom.
type upstream struct {
	host string
	reg  *registry.Registry
	srv  *http.Server
	sent atomic.Int64
	pace *pace

	mu     sync.Mutex
	latest string // address of who asked for a layer last

	layers map[string][]digest.Digest // by the image's name
}

// pace is what all connections of a registry have together.
type pace struct {
	mu        sync.Mutex
	perSecond int // bytes; 0: no limit
	free      time.Time
}

// wait returns when n bytes may be sent.
func (p *pace) wait(n int) {
	if p.perSecond == 0 {
		return
	}
	p.mu.Lock()
	if now := time.Now(); p.free.Before(now) {
		p.free = now
	}
	p.free = p.free.Add(time.Duration(n) * time.Second / time.Duration(p.perSecond))
	until := p.free
	p.mu.Unlock()
	time.Sleep(time.Until(until)) // the speed of a line
}

func startUpstream(on netip.Addr, megabytesPerSecond int) (*upstream, error) {
	reg, err := registry.New(registry.Config{})
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", netip.AddrPortFrom(on, 0).String())
	if err != nil {
		return nil, err
	}
	u := &upstream{host: l.Addr().String(), reg: reg, layers: map[string][]digest.Digest{}, pace: &pace{perSecond: megabytesPerSecond * 1e6}}
	u.srv = &http.Server{Handler: u, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = u.srv.Serve(l) }() // ends with Close
	return u, nil
}

func (u *upstream) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if host, _, err := net.SplitHostPort(r.RemoteAddr); err == nil && r.Method == http.MethodGet {
		u.mu.Lock()
		u.latest = host
		u.mu.Unlock()
	}
	u.reg.ServeHTTP(counted{w, u}, r)
}

func (u *upstream) asked() string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.latest
}

type counted struct {
	http.ResponseWriter
	u *upstream
}

func (c counted) Write(b []byte) (int, error) {
	c.u.pace.wait(len(b))
	n, err := c.ResponseWriter.Write(b)
	c.u.sent.Add(int64(n))
	return n, err
}

// put offers an image of a program and random bytes in several layers. It returns its name and size.
func (u *upstream) put(name, program string, megabytes int) (ref string, size int64, err error) {
	exe, err := os.ReadFile(program)
	if err != nil {
		return "", 0, err
	}
	const layers = 4
	files := map[string][]byte{"wait": exe}
	names := []string{"wait"}
	for i := range layers {
		data := make([]byte, megabytes*1e6/layers)
		if _, err := rand.Read(data); err != nil {
			return "", 0, err
		}
		n := fmt.Sprint("data", i)
		files[n], names = data, append(names, n)
	}
	config := ocispec.Image{Platform: ocispec.Platform{OS: "linux", Architecture: "amd64"}, Config: ocispec.ImageConfig{Entrypoint: []string{"/wait"}}}
	config.RootFS.Type = "layers"
	m := ocispec.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageManifest}
	var blobs [][]byte
	for _, n := range names {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		if err := w.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: n, Mode: 0o755, Size: int64(len(files[n]))}); err != nil {
			return "", 0, err
		}
		if _, err := w.Write(files[n]); err != nil {
			return "", 0, err
		}
		if err := w.Close(); err != nil {
			return "", 0, err
		}
		d := digest.FromBytes(b.Bytes())
		config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, d)
		m.Layers = append(m.Layers, ocispec.Descriptor{MediaType: ocispec.MediaTypeImageLayer, Digest: d, Size: int64(b.Len())})
		blobs, size = append(blobs, b.Bytes()), size+int64(b.Len())
	}
	c, err := json.Marshal(config)
	if err != nil {
		return "", 0, err
	}
	m.Config = ocispec.Descriptor{MediaType: ocispec.MediaTypeImageConfig, Digest: digest.FromBytes(c), Size: int64(len(c))}
	doc, err := json.Marshal(m)
	if err != nil {
		return "", 0, err
	}
	d, err := u.reg.Put(name, m.MediaType, doc, append(blobs, c)...)
	ref = u.host + "/" + name + "@" + d.String()
	u.layers[ref] = config.RootFS.DiffIDs // nothing is compressed
	return ref, size, err
}
