// Package acmetest runs the ACME server pebble in this process, with a resolver of its own: it validates at one address only.
package acmetest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/core"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"
)

// Prefixes of the paths of pebble's requests.
const (
	NewOrder      = "/order-plz"
	Order         = "/my-order/"
	Authorization = "/authZ/"
	Challenge     = "/chalZ/"
	Finalize      = "/finalize-order/"
	Certificate   = "/certZ/"
)

// ShortProfile gives certificates that last a minute.
const ShortProfile = "minute"

// Config describes a CA.
type Config struct {
	Listen            netip.Addr
	Target            netip.Addr // IPv4; every name resolves to it
	HTTPPort, TLSPort int
	Zone              string // directory with a file for each TXT record, named like it with the final dot
	Only              string // if not empty, no other name resolves
	Short             bool   // offer ShortProfile beside "default"; an order that names neither gets one at random
	NeedBinding       bool
}

// Interceptor stands before the CA, which is next.
type Interceptor func(w http.ResponseWriter, r *http.Request, next http.Handler)

// CA is a running server.
type CA struct {
	Directory  string
	Root       []byte         // PEM, of its HTTPS
	Issuers    *x509.CertPool // of its certificates
	IssuerRoot []byte         // the same in PEM
	DB         *db.MemoryStore

	orders         atomic.Int64
	interceptor    atomic.Pointer[Interceptor]
	authorizations sync.Map // their ids
	serials        sync.Map // of its certificates, in hexadecimal
	server         *httptest.Server
	resolver       net.Listener
}

// Start runs a CA that validates every order anew, until Close.
func Start(cfg Config) (*CA, error) {
	for name, value := range map[string]string{"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"} {
		_ = os.Setenv(name, value) // the names are valid
	}
	identity, err := selfSigned(cfg.Listen)
	if err != nil {
		return nil, err
	}
	c := &CA{DB: db.NewMemoryStore(), Issuers: x509.NewCertPool()}
	if c.resolver, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", netip.AddrPortFrom(cfg.Listen, 0).String())
	if err != nil {
		c.resolver.Close()
		return nil, err
	}
	go func() { _ = dns.ActivateAndServe(c.resolver, nil, dns.HandlerFunc(cfg.resolve)) }()

	profiles := map[string]ca.Profile{"default": {}}
	if cfg.Short {
		profiles[ShortProfile] = ca.Profile{ValidityPeriod: 60}
	}
	quiet := log.New(io.Discard, "", 0)
	issuer := ca.New(quiet, c.DB, "", "ecdsa", 0, 1, profiles)
	validator := va.New(quiet, cfg.HTTPPort, cfg.TLSPort, false, c.resolver.Addr().String(), c.DB)
	front := wfe.New(quiet, c.DB, validator, issuer, []string{"ca.test"}, false, cfg.NeedBinding, 0, 0)
	c.server = &httptest.Server{Listener: listener, TLS: identity, Config: &http.Server{Handler: c.wrap(front.Handler()), ErrorLog: quiet}}
	c.server.StartTLS()
	c.Issuers.AddCert(issuer.GetRootCert(0).Cert)
	c.IssuerRoot = issuer.GetRootCert(0).PEM()
	c.Root = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.server.Certificate().Raw})
	c.Directory = c.server.URL + wfe.DirectoryPath + "?" + rand.Text() // acmez caches directories by URL, and ports are used again
	return c, nil
}

func (c *CA) wrap(pebble http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == NewOrder {
			c.orders.Add(1)
			c.preventReuse()
			c.padSerials()
		} else if id, ok := strings.CutPrefix(r.URL.Path, Authorization); ok {
			c.authorizations.Store(id, nil)
		} else if serial, ok := strings.CutPrefix(r.URL.Path, Certificate); ok {
			c.serials.Store(serial, nil)
		}
		if f := c.interceptor.Load(); f != nil && *f != nil {
			(*f)(w, r, pebble)
			return
		}
		pebble.ServeHTTP(w, r)
	}
}

// preventReuse hides valid authorizations: even if told to reuse none, pebble reuses one in a hundred.
func (c *CA) preventReuse() {
	for id := range c.authorizations.Range {
		if a := c.DB.GetAuthorizationByID(id.(string)); a != nil {
			a.Lock()
			if a.Status == "valid" {
				a.Identifier.Value = "used.invalid"
			}
			a.Unlock()
		}
	}
}

// padSerials lets pebble find each certificate that an order replaces. It files them without the zero that DER puts before a first byte of
// 0x80 or more, and looks them up with it, so it answers one renewal in 256 with status 500.
func (c *CA) padSerials() {
	for serial := range c.serials.Range {
		if o, err := c.DB.GetOrderByIssuedSerial(serial.(string)); err == nil {
			padded := &core.Order{AccountID: o.AccountID, CertificateObject: &core.Certificate{ID: "00" + serial.(string)}}
			padded.Identifiers = o.Identifiers
			_ = c.DB.AddOrderByIssuedSerial(padded) // it has a certificate
		}
	}
}

// Orders counts the requests for a new order.
func (c *CA) Orders() int { return int(c.orders.Load()) }

// Intercept replaces the interceptor; nil removes it.
func (c *CA) Intercept(f Interceptor) { c.interceptor.Store(&f) }

// Once calls f at the next request whose path has the prefix, while the client waits. If served, the CA has carried the request out by
// then; if not, it never sees it. The channel is closed when f has returned.
func (c *CA) Once(prefix string, served bool, f func()) <-chan struct{} {
	var taken atomic.Bool
	done := make(chan struct{})
	c.Intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if !strings.HasPrefix(r.URL.Path, prefix) || taken.Swap(true) {
			next.ServeHTTP(w, r)
			return
		}
		if served {
			next.ServeHTTP(httptest.NewRecorder(), r)
		}
		f()
		close(done)
	})
	return done
}

// Close stops the server.
func (c *CA) Close() {
	c.server.Close()
	c.resolver.Close()
}

func (cfg Config) resolve(w dns.ResponseWriter, query *dns.Msg) {
	q, reply := query.Question[0], new(dns.Msg).SetReply(query)
	header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET}
	switch {
	case cfg.Only != "" && q.Name != cfg.Only+".":
	case q.Qtype == dns.TypeA:
		reply.Answer = []dns.RR{&dns.A{Hdr: header, A: cfg.Target.AsSlice()}}
	case q.Qtype == dns.TypeTXT:
		if text, err := os.ReadFile(filepath.Join(cfg.Zone, q.Name)); err == nil {
			reply.Answer = []dns.RR{&dns.TXT{Hdr: header, Txt: []string{string(text)}}}
		}
	}
	_ = w.WriteMsg(reply) // the validation fails
}

// WriteHook puts a DNS hook into the directory of a zone, and returns its path.
func WriteHook(zone string) (string, error) {
	const script = "#!/bin/sh\ncd \"${0%/*}\" && case $1 in present) printf %s \"$3\" >\"$2\";; cleanup) rm -f \"$2\";; esac\n"
	syscall.ForkLock.Lock() // a child that inherits the open file makes it "busy" for exec
	defer syscall.ForkLock.Unlock()
	path := filepath.Join(zone, "hook")
	return path, os.WriteFile(path, []byte(script), 0o700)
}

func selfSigned(addr netip.Addr) (*tls.Config, error) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{IPAddresses: []net.IP{addr.AsSlice()}, NotAfter: time.Now().Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}, err
}
