package manual

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"skein/manager/api/backup/destination/s3test"
	"skein/manager/feature/certificates/acmetest"
	"skein/runtime/image/registry"
)

const (
	internet  = "192.168.77.1" // not in the cluster's subnet, where nodes would trust any registry
	firstNode = "198.18.0.1"   // of the only cluster in a network namespace
	hosts     = "127.0.0.1 localhost\n" + firstNode + " shop.example.com\n" +
		internet + " acme-v02.api.letsencrypt.org images.example.com registry.example.com registry.example logs.example.com nas.example.com chat.example.com watch.example.com\n"
)

// serveInternet starts the servers that the pages name, and returns the environment that leads to them.
func serveInternet(t *testing.T) []string {
	images, err := registry.New(registry.Config{})
	check(t, err)
	acme, issuer := letsEncrypt(t)
	public := http.NewServeMux()
	public.Handle("registry.example.com/", images)
	public.Handle("images.example.com/", ciRegistry(t))
	public.Handle("acme-v02.api.letsencrypt.org/", acme)
	public.Handle("POST /{kind}/{token}", recordWebhooks(t))
	trusted := serve(t, "443", public, "registry.example.com", "images.example.com", "acme-v02.api.letsencrypt.org", "chat.example.com", "watch.example.com")
	untrusted := serve(t, "5000", withPassword(images), "registry.example")
	bucket := s3test.Start(t)
	serve(t, "9000", bucket)
	serve(t, "9001", http.HandlerFunc(volumePlugin))
	check(t, os.WriteFile("/etc/hosts", []byte(hosts), 0o644))
	check(t, os.WriteFile("/etc/ssl/certs/ca-certificates.crt", append(trusted, issuer...), 0o644))
	return append(bucket.Env(), "AWS_ENDPOINT_URL=http://"+internet+":9000", "VOLUME_PLUGIN=tcp://"+internet+":9001", "REGISTRY_CA="+string(untrusted))
}

// serve answers at a port until the test ends. With names it speaks TLS, and returns its certificate.
func serve(t *testing.T, port string, h http.Handler, names ...string) (certificate []byte) {
	l, err := net.Listen("tcp", internet+":"+port)
	check(t, err)
	if names != nil {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		check(t, err)
		template := &x509.Certificate{DNSNames: names, NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true}
		template.Subject.CommonName = names[0]
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		check(t, err)
		certificate = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}})
	}
	server := &http.Server{Handler: h, ErrorLog: log.New(io.Discard, "", 0)}
	go func() { _ = server.Serve(l) }() // ends with Close
	t.Cleanup(func() { server.Close() })
	return certificate
}

// letsEncrypt is pebble, with the DNS hook /etc/zone/hook.
func letsEncrypt(t *testing.T) (_ http.Handler, issuer []byte) {
	const zone = "/etc/zone"
	check(t, os.MkdirAll(zone, 0o700))
	_, err := acmetest.WriteHook(zone)
	check(t, err)
	ca, err := acmetest.Start(acmetest.Config{Listen: netip.MustParseAddr(internet), Target: netip.MustParseAddr(firstNode), HTTPPort: 80, TLSPort: 443, Zone: zone})
	check(t, err)
	t.Cleanup(ca.Close)
	directory, err := url.Parse(ca.Directory)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.Root)
	return &httputil.ReverseProxy{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}},
		Rewrite: func(p *httputil.ProxyRequest) {
			if p.Out.URL.Scheme, p.Out.URL.Host = "https", directory.Host; p.In.URL.Path == "/directory" {
				p.Out.URL.Path = directory.Path
			}
		},
	}, ca.IssuerRoot
}

// recordWebhooks keeps the last message to each webhook in ~/webhooks/TOKEN@HOST.
func recordWebhooks(t *testing.T) http.Handler {
	dir := filepath.Join(os.Getenv("HOME"), "webhooks")
	check(t, os.Mkdir(dir, 0o700))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		message, err := io.ReadAll(r.Body)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, r.PathValue("token")+"@"+r.Host), message, 0o600)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
}

// withPassword lets in any user who says "sesame".
func withPassword(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "sesame" {
			w.Header().Set("WWW-Authenticate", `Basic realm="registry"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// volumePlugin speaks Docker's protocol. Each volume is a directory in /srv, with a file for each option.
func volumePlugin(w http.ResponseWriter, r *http.Request) {
	var volume struct {
		Name string
		Opts map[string]string
	}
	_ = json.NewDecoder(r.Body).Decode(&volume) // some calls have no body
	dir := "/srv/" + volume.Name
	if strings.HasSuffix(r.URL.Path, ".Create") && os.Mkdir(dir, 0o755) == nil {
		for key, value := range volume.Opts {
			_ = os.WriteFile(dir+"/"+key, []byte(value), 0o644) // the page's script misses it
		}
	}
	answer := map[string]any{"Implements": []string{"VolumeDriver"}, "Mountpoint": dir, "Volume": volume}
	if _, err := os.Stat(dir); err != nil {
		answer = map[string]any{"Err": "no such volume"}
	}
	_ = json.NewEncoder(w).Encode(answer)
}
