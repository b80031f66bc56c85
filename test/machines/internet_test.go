package machines

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"path/filepath"
	"time"

	"skein/manager/feature/certificates/acmetest"
)

const releaseURL = "https://releases.example.com/skein"

// serveInternet serves the release, pebble under the name of Let's Encrypt, and a cloud's metadata.
func (r *rig) serveInternet() {
	ca, err := acmetest.Start(acmetest.Config{Listen: netip.MustParseAddr(internet), Target: netip.MustParseAddr("203.0.113.1"), HTTPPort: 80, TLSPort: 443})
	r.check(err)
	r.Cleanup(ca.Close)
	directory, err := url.Parse(ca.Directory)
	r.check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.Root)
	mux := http.NewServeMux()
	mux.Handle("releases.example.com/skein/", http.StripPrefix("/skein", http.FileServer(http.Dir(filepath.Join(r.release, "dist")))))
	mux.Handle("acme-v02.api.letsencrypt.org/", &httputil.ReverseProxy{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}},
		Rewrite: func(p *httputil.ProxyRequest) {
			if p.Out.URL.Scheme, p.Out.URL.Host = "https", directory.Host; p.In.URL.Path == "/directory" {
				p.Out.URL.Path = directory.Path
			}
		},
	})
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	r.check(err)
	template := &x509.Certificate{DNSNames: []string{"releases.example.com", "acme-v02.api.letsencrypt.org"}, NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true}
	template.Subject.CommonName = "the rig's internet"
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	r.check(err)
	r.trust = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) + string(ca.IssuerRoot)
	r.serve(internet+":443", &http.Server{Handler: mux, ErrorLog: log.New(io.Discard, "", 0), TLSConfig: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}})
	r.serve("169.254.169.254:80", &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "the machine's identity") })})
}
