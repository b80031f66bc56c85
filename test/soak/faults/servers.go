package faults

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api/checkup"
	"skein/runtime/image"
	"skein/runtime/image/registry"
)

// serve offers a handler on the cluster's bridge, and puts its address into a variable of the shell.
func (b *bench) serve(variable string, h http.HandlerFunc) error {
	l, err := net.Listen("tcp", net.JoinHostPort(b.HostAddr().String(), "0"))
	if err == nil {
		b.env[variable] = l.Addr().String()
		b.serveOn(l, h)
	}
	return err
}

func (b *bench) serveOn(l net.Listener, h http.Handler) {
	s := &http.Server{Handler: h, ReadHeaderTimeout: patience}
	b.servers = append(b.servers, s)
	go func() { _ = s.Serve(l) }() // ends with the bench
}

// serveImages offers the app at $REGISTRY, and behind a login at $PRIVATE.
func (b *bench) serveImages() error {
	app, readErr := os.ReadFile(filepath.Join(b.dir, "app"))
	reg, err := registry.New(registry.Config{})
	if err := errors.Join(readErr, err); err != nil {
		return err
	}
	for tag, arch := range map[string]string{"v1": runtime.GOARCH, "other": runtime.GOARCH, "private": runtime.GOARCH, "s390x": "s390x"} {
		art, err := image.FromBinary("/app", append(app, tag...), ocispec.Platform{OS: "linux", Architecture: arch}, ocispec.ImageConfig{})
		if err == nil {
			_, err = reg.Put("app:"+tag, art.MediaType, art.Manifest, art.Blobs()...)
		}
		if err != nil {
			return err
		}
	}
	err = errors.Join(b.serve("REGISTRY", reg.ServeHTTP), b.serve("PRIVATE", func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user == "ann" && password == "sesame" {
			reg.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Www-Authenticate", `Basic realm="faults"`)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	b.env["APP"] = b.env["REGISTRY"] + "/app:v1"
	return err
}

// serveCertificates answers $HELPER/certificate/LIFETIME with a self-signed certificate for safe.test, and its key.
func (b *bench) serveCertificates() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	return b.serve("HELPER", func(w http.ResponseWriter, r *http.Request) {
		life, err := time.ParseDuration(filepath.Base(r.URL.Path))
		cert := &x509.Certificate{Subject: pkix.Name{CommonName: "safe.test"}, DNSNames: []string{"safe.test"}, NotBefore: time.Now(), NotAfter: time.Now().Add(life)}
		certDER, certErr := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
		keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
		if err := errors.Join(err, certErr, keyErr); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		_ = pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: certDER})
		_ = pem.Encode(w, &pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	})
}

// serveSkew offers the manager's API at skew.sock, with the clock of n3 ahead while the file "skewed" exists. No namespace has a wall clock of its own.
func (b *bench) serveSkew() error {
	l, err := net.Listen("unix", filepath.Join(b.dir, "skew.sock"))
	if err != nil {
		return err
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "skein"})
	proxy.Transport = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", b.Nodes[0].Socket) }}
	proxy.ModifyResponse = func(resp *http.Response) error {
		if _, err := os.Stat(filepath.Join(b.dir, "skewed")); err != nil || resp.StatusCode != http.StatusOK || !strings.HasPrefix(resp.Request.URL.Path, checkup.Path) {
			return nil
		}
		defer resp.Body.Close()
		var r checkup.Report
		if err := json.NewDecoder(resp.Body).Decode(&r); err != nil {
			return err
		}
		if r.Disks[0].Path == b.Nodes[2].StateDir {
			r.Began, r.Ended = r.Began.Add(3*time.Minute), r.Ended.Add(3*time.Minute)
		}
		body, err := json.Marshal(r)
		resp.Body = io.NopCloser(bytes.NewReader(body))
		resp.Header.Del("Content-Length")
		return err
	}
	b.serveOn(l, proxy)
	return nil
}
