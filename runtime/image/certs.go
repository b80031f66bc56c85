package image

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/containerd/errdefs"

	"skein/runtime/textfile"
)

// certs is a directory as docker's users have it, with one for each registry, HOST[:PORT]: *.crt are authorities that are trusted beside the
// system's, NAME.cert and NAME.key are what this machine shows.
type certs struct {
	dir string // empty: none

	mu    sync.Mutex
	known map[string]ownTrust
}

// ownTrust is how to speak to a registry that has certificates.
type ownTrust struct {
	files     string // that it was made of
	transport *http.Transport
}

// transport is nil for a host without certificates. Files that changed are read again.
func (c *certs) transport(host string) (*http.Transport, error) {
	host = strings.ToLower(host)
	if c.dir == "" || host == "." || !filepath.IsLocal(host) || strings.ContainsRune(host, filepath.Separator) {
		return nil, nil
	}
	dir := filepath.Join(c.dir, host)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var files strings.Builder
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			fmt.Fprintln(&files, e.Name(), info.Size(), info.ModTime().UnixNano())
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	old, ok := c.known[host]
	if ok && old.files == files.String() {
		return old.transport, nil
	}
	conf, err := readCerts(dir, entries)
	if err != nil {
		return nil, kind(errdefs.ErrFailedPrecondition, "certificates for registry %s in %s: %w: correct or remove them", host, dir, err)
	}
	t := newTransport()
	t.TLSClientConfig = conf
	if ok {
		old.transport.CloseIdleConnections()
	}
	if c.known == nil {
		c.known = map[string]ownTrust{}
	}
	c.known[host] = ownTrust{files.String(), t}
	return t, nil
}

func readCerts(dir string, entries []fs.DirEntry) (*tls.Config, error) {
	roots, err := x509.SystemCertPool()
	if err != nil {
		return nil, err
	}
	conf := &tls.Config{RootCAs: roots}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		switch filepath.Ext(path) {
		case ".crt":
			if err := textfile.AddCertificates(roots, path); err != nil {
				return nil, err
			}
		case ".cert":
			pair, err := textfile.LoadKeyPair(path, strings.TrimSuffix(path, ".cert")+".key")
			if err != nil {
				return nil, err
			}
			conf.Certificates = append(conf.Certificates, pair)
		}
	}
	return conf, nil
}

func (c *certs) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.known {
		k.transport.CloseIdleConnections()
	}
}
