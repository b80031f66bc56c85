package share

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api"
)

const (
	maxUploads     = 16               // at a time; managers ask a node for fewer
	maxPeerUploads = 6                // of them to one node
	writeTimeout   = 30 * time.Second // for a peer to take 256 KiB
	grantFor       = 30 * time.Second
	maxGrants      = 10_000
	maxChildren    = 1024 // documents looked through for one blob

	// offsetHeader is where in the blob to begin. It is no Range, since a blob that arrives has no length yet.
	offsetHeader = "Skein-Offset"
)

// peered is a connection that says whose it is.
type peered interface{ Peer() api.NodeIdentity }

type peerKey struct{}

// Serve gives images to other nodes until ctx is done. The connections of l say whose they are.
func (s *Share) Serve(ctx context.Context, l net.Listener) error {
	srv := &http.Server{
		Handler: http.HandlerFunc(s.serve), ReadHeaderTimeout: headerTimeout, IdleTimeout: 2 * idleTimeout, MaxHeaderBytes: 8 << 10,
		ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			if p, ok := c.(peered); ok {
				ctx = context.WithValue(ctx, peerKey{}, p.Peer().NodeID)
			}
			return ctx
		},
	}
	defer context.AfterFunc(ctx, func() { _ = srv.Close() })()
	if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) && ctx.Err() == nil {
		return err
	}
	return nil
}

// serve answers GET /IMAGE/BLOB, both digests.
func (s *Share) serve(w http.ResponseWriter, r *http.Request) {
	peer, _ := r.Context().Value(peerKey{}).(string)
	image, blob, offset, err := question(r)
	if err != nil || peer == "" {
		http.Error(w, "want GET /IMAGE/BLOB, both digests, from a node of the cluster", http.StatusBadRequest)
		return
	}
	if !s.uploads.begin(peer) {
		http.Error(w, errBusy.Error(), http.StatusServiceUnavailable)
		return
	}
	defer s.uploads.end(peer)
	if err := s.mayHave(r.Context(), peer, image); err != nil {
		s.log.Info("refused an image to a node", "node", peer, "image", image, "err", err)
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	store := s.store()
	ctx := store.Context(r.Context())
	if !belongs(ctx, store.Store, image, blob) {
		http.Error(w, "not here", http.StatusNotFound)
		return
	}
	s.send(ctx, w, store, blob, offset)
}

func question(r *http.Request) (image, blob digest.Digest, offset int64, err error) {
	const algorithm, encoded = len("sha256:"), 64
	p := r.URL.Path
	if r.Method != http.MethodGet || len(p) != 2*(1+algorithm+encoded) {
		return "", "", 0, errdefs.ErrInvalidArgument
	}
	image, blob = digest.Digest(p[1:1+algorithm+encoded]), digest.Digest(p[2+algorithm+encoded:])
	if h := r.Header.Get(offsetHeader); h != "" {
		offset, err = strconv.ParseInt(h, 10, 64)
	}
	if offset < 0 {
		err = errdefs.ErrInvalidArgument
	}
	return image, blob, offset, errors.Join(err, image.Validate(), blob.Validate())
}

// send writes the blob, or what of it arrives. A peer sees by the cut connection that it is not the whole.
func (s *Share) send(ctx context.Context, w http.ResponseWriter, store Content, blob digest.Digest, offset int64) {
	out := &patient{w: w, control: http.NewResponseController(w)}
	if a := s.arriving(blob); a != nil {
		err := a.follow(ctx, out, offset, func() (io.ReaderAt, func() error, error) {
			if f, err := store.Arriving(blob); err == nil {
				return f, f.Close, nil
			}
			ra, err := store.Store.ReaderAt(ctx, ocispec.Descriptor{Digest: blob}) // it has just become whole
			if err != nil {
				return nil, nil, err
			}
			return ra, ra.Close, nil
		})
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		return
	}
	ra, err := store.Store.ReaderAt(ctx, ocispec.Descriptor{Digest: blob})
	if err != nil {
		http.Error(w, "not here", http.StatusNotFound)
		return
	}
	defer ra.Close()
	if offset > ra.Size() {
		http.Error(w, "the blob is shorter", http.StatusRequestedRangeNotSatisfiable)
		return
	}
	w.Header().Set("Content-Length", strconv.FormatInt(ra.Size()-offset, 10))
	if _, err := io.Copy(out, io.NewSectionReader(ra, offset, ra.Size()-offset)); err != nil {
		panic(http.ErrAbortHandler)
	}
}

// patient writes to a peer that may be slow, but not stand still.
type patient struct {
	w       io.Writer
	control *http.ResponseController
}

func (p *patient) Write(b []byte) (int, error) {
	_ = p.control.SetWriteDeadline(time.Now().Add(writeTimeout)) // a writer without deadlines is a test's
	n, err := p.w.Write(b)
	if err == nil {
		_ = p.control.Flush()
	}
	return n, err
}

// document is what a manifest or an index refers to.
type document struct {
	Config    *ocispec.Descriptor  `json:"config"`
	Layers    []ocispec.Descriptor `json:"layers"`
	Manifests []ocispec.Descriptor `json:"manifests"`
}

// belongs reports whether a blob is part of an image, as far as the documents are here that say so.
func belongs(ctx context.Context, store content.Store, image, blob digest.Digest) bool {
	if image == blob {
		return true
	}
	queue := []digest.Digest{image}
	for i := 0; i < len(queue) && i < maxChildren; i++ {
		info, err := store.Info(ctx, queue[i])
		if err != nil || info.Size > maxDocument {
			continue // of another platform
		}
		b, err := content.ReadBlob(ctx, store, ocispec.Descriptor{Digest: queue[i], Size: info.Size})
		var d document
		if err != nil || json.Unmarshal(b, &d) != nil {
			continue
		}
		if d.Config != nil && d.Config.Digest == blob {
			return true
		}
		for _, l := range d.Layers {
			if l.Digest == blob {
				return true
			}
		}
		for _, m := range d.Manifests {
			if m.Digest == blob {
				return true
			}
			queue = append(queue, m.Digest)
		}
	}
	return false
}

// grant is a manager's word that a node may have an image.
type grant struct {
	node  string
	image digest.Digest
}

type grants struct {
	mu    sync.Mutex
	until map[grant]time.Time
}

// mayHave asks the managers whether a node may have an image, and remembers a yes for a moment: layers come one by one.
func (s *Share) mayHave(ctx context.Context, node string, image digest.Digest) error {
	g, now := grant{node, image}, time.Now()
	s.grants.mu.Lock()
	known := now.Before(s.grants.until[g])
	s.grants.mu.Unlock()
	if known {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	_, client, err := s.cluster.Images(ctx)
	if err == nil {
		_, err = client.MayHaveImage(ctx, &api.MayHaveImageRequest{NodeId: node, Image: image.String()})
	}
	if err != nil {
		return err
	}
	s.grants.mu.Lock()
	defer s.grants.mu.Unlock()
	if len(s.grants.until) >= maxGrants {
		clear(s.grants.until)
	}
	s.grants.until[g] = now.Add(grantFor)
	return nil
}

// uploads counts what is being sent, in all and by peer.
type uploads struct {
	mu    sync.Mutex
	total int
	peers map[string]int
}

func (u *uploads) begin(peer string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.total >= maxUploads || u.peers[peer] >= maxPeerUploads {
		return false
	}
	u.total++
	u.peers[peer]++
	return true
}

func (u *uploads) end(peer string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.total--
	if u.peers[peer]--; u.peers[peer] <= 0 {
		delete(u.peers, peer)
	}
}
