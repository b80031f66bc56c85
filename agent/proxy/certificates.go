package proxy

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/route"
)

const (
	alpnChallenge    = "acme-tls/1"
	certificatesFile = "proxy/certificates" // in the FD store: api.CertificateChanges in a memory file
)

// certificates are the cluster's certificates and challenge answers. Their keys are in memory only.
type certificates struct {
	store   FDStore
	log     *slog.Logger
	index   atomic.Pointer[certificateIndex]
	domains *domains
	visited *visitedHosts

	mu       sync.Mutex
	entries  map[string]entry // by the id of the document; nil while this node serves no route
	toggled  chan struct{}    // closed and replaced when entries become nil, or cease to be
	released bool             // the FD store has no file
}

// entry is a decoded document.
type entry struct {
	doc       *api.Document
	challenge route.Challenge  // of a certificate only Chain and Key
	pair      *tls.Certificate // nil: it has none
}

type challengeKey struct{ host, token string }

// certificateIndex is what requests look at. It does not change.
type certificateIndex struct {
	names    map[string][]*tls.Certificate // the one that expires last first
	answers  map[challengeKey]string       // HTTP-01
	proofs   map[string]*tls.Certificate   // TLS-ALPN-01, by host
	replaced chan struct{}                 // closed when there is a newer one
}

func newCertificates(store FDStore, log *slog.Logger) *certificates {
	c := &certificates{store: store, log: log, toggled: make(chan struct{})}
	c.reindex()
	return c
}

// use takes over what the last daemon had; or, if this node serves no route, forgets everything.
func (c *certificates) use(ctx context.Context, wanted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if wanted != (c.entries != nil) {
		close(c.toggled)
		c.toggled = make(chan struct{})
	}
	switch {
	case wanted && c.entries == nil:
		c.entries, c.released = map[string]entry{}, false
		if err := c.load(ctx); err != nil {
			c.log.Warn("cannot read the last daemon's certificates; waiting for the leader's", "err", err)
		}
	case !wanted && !c.released:
		c.entries, c.released = nil, c.store.ReleaseFD(ctx, certificatesFile) == nil
		c.reindex()
	}
}

// inUse reports whether the node wants certificates, and returns a channel that is closed when that changes.
func (c *certificates) inUse() (wanted bool, toggled <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries != nil, c.toggled
}

func (c *certificates) versions() map[string]uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	versions := make(map[string]uint64, len(c.entries))
	for id, e := range c.entries {
		versions[id] = e.doc.Meta.GetVersion()
	}
	return versions
}

func (c *certificates) apply(ctx context.Context, changes *api.CertificateChanges) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil || len(changes.Set)+len(changes.Removed) == 0 {
		return
	}
	c.merge(changes)
	if err := c.save(ctx); err != nil {
		c.log.Warn("cannot keep certificates for the next daemon", "err", err)
	}
}

func (c *certificates) merge(changes *api.CertificateChanges) {
	for _, id := range changes.Removed {
		delete(c.entries, id)
	}
	for _, doc := range changes.Set {
		e := entry{doc: doc}
		err := json.Unmarshal(doc.Json, &e.challenge)
		if err == nil && len(e.challenge.Chain) > 0 {
			var pair tls.Certificate
			if pair, err = tls.X509KeyPair(e.challenge.Chain, e.challenge.Key); err == nil {
				e.pair = &pair
			}
		}
		if err != nil {
			c.log.Error("a certificate cannot be served", "name", doc.Id, "err", err)
		}
		c.entries[doc.Id] = e
	}
	c.reindex()
}

func (c *certificates) reindex() {
	index := &certificateIndex{map[string][]*tls.Certificate{}, map[challengeKey]string{}, map[string]*tls.Certificate{}, make(chan struct{})}
	for id, e := range c.entries {
		if e.challenge.Token != "" {
			index.answers[challengeKey{e.challenge.Host, e.challenge.Token}] = e.challenge.KeyAuth
		}
		switch {
		case e.pair == nil:
		case strings.HasPrefix(id, route.ChallengeCollection):
			index.proofs[e.challenge.Host] = e.pair
		default:
			for _, name := range e.pair.Leaf.DNSNames {
				index.names[canonical(name)] = append(index.names[canonical(name)], e.pair)
			}
		}
	}
	for _, list := range index.names {
		slices.SortFunc(list, func(a, b *tls.Certificate) int { return b.Leaf.NotAfter.Compare(a.Leaf.NotAfter) })
	}
	if old := c.index.Swap(index); old != nil {
		close(old.replaced)
	}
}

// find prefers a valid certificate, then one for the very name to a wildcard. It returns nil if there is none.
func (c *certificates) find(host string) (invalid *tls.Certificate) {
	names := c.index.Load().names
	if len(names) == 0 {
		return nil
	}
	for _, cert := range slices.Concat(names[host], names[route.Wildcard(host)]) {
		if isValid(cert) {
			return cert
		}
		if invalid == nil {
			invalid = cert
		}
	}
	return invalid
}

func isValid(cert *tls.Certificate) bool {
	now := time.Now()
	return cert != nil && now.After(cert.Leaf.NotBefore) && now.Before(cert.Leaf.NotAfter)
}

// tlsConfig answers a name without a certificate with the alert "unrecognized name".
func (c *certificates) tlsConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1", alpnChallenge},
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			host := canonical(hello.ServerName)
			if slices.Equal(hello.SupportedProtos, []string{alpnChallenge}) {
				return c.index.Load().proofs[host], nil
			}
			if cert := c.find(host); isValid(cert) {
				return cert, nil
			}
			c.visited.add(host)
			c.domains.await(hello, host)
			return c.find(host), nil
		},
	}
}

func (c *certificates) save(ctx context.Context) error {
	var all api.CertificateChanges
	for _, e := range c.entries {
		all.Set = append(all.Set, e.doc)
	}
	b, err := proto.Marshal(&all)
	if err != nil {
		return err
	}
	fd, err := unix.MemfdCreate("skein-certificates", unix.MFD_CLOEXEC)
	if err != nil {
		return fmt.Errorf("create a memory file: %w", err)
	}
	f := os.NewFile(uintptr(fd), certificatesFile)
	defer f.Close()
	if _, err := f.Write(b); err != nil {
		return err
	}
	return c.store.StoreFD(ctx, certificatesFile, fd)
}

func (c *certificates) load(ctx context.Context) error {
	f, err := loadFile(ctx, c.store, certificatesFile)
	if f == nil {
		return err
	}
	defer f.Close()
	b, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	if err != nil {
		return err
	}
	var all api.CertificateChanges
	if err := proto.Unmarshal(b, &all); err != nil {
		return err
	}
	c.merge(&all)
	return nil
}
