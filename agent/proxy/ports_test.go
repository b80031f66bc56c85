package proxy

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/runtime/immutable"
)

// certificate gives the proxy a document with a certificate whose common name is name.
func (r *rig) certificate(collection, name, host string, life time.Duration) {
	public, private, _ := ed25519.GenerateKey(nil)
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{host}, NotAfter: time.Now().Add(life)}
	der, err := x509.CreateCertificate(rand.Reader, leaf, leaf, public, private)
	r.must(err)
	key, _ := x509.MarshalPKCS8PrivateKey(private)
	c := route.Challenge{Chain: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), Key: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})}
	if collection == route.ChallengeCollection {
		c.Host, c.Token, c.KeyAuth = host, "token", "token.key"
	}
	b, _ := json.Marshal(c)
	r.certs.apply(r.t.Context(), &api.CertificateChanges{Set: []*api.Document{{Id: collection + "/" + name, Json: b}}})
	r.client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}
}

// shown returns the common name of the certificate for a host, or the error.
func (r *rig) shown(host string, protocols ...string) string {
	raw, err := r.dial(r.t.Context(), "", ":443")
	r.must(err)
	c := tls.Client(raw, &tls.Config{ServerName: host, NextProtos: protocols, InsecureSkipVerify: true})
	defer c.Close()
	if err := c.Handshake(); err != nil {
		return err.Error()
	}
	return c.ConnectionState().PeerCertificates[0].Subject.CommonName + " " + c.ConnectionState().NegotiatedProtocol
}

func TestCertificatesAndChallenges(t *testing.T) {
	r := newRig(t)
	r.service("web", "www.shop.test", nil)
	r.task("web", "a", 1, nil)
	r.certificate(route.ChallengeCollection, "proof", "www.shop.test", time.Hour)
	r.want(r.shown("www.shop.test"), "unrecognized name")
	r.want(r.ask("http://www.shop.test/", nil), "200 a")
	for _, c := range []struct {
		name, host string
		hours      time.Duration
	}{{"expired", "www.shop.test", -1}, {"wildcard", "*.shop.test", 9}, {"exact", "www.shop.test", 1}, {"renewed", "www.shop.test", 2}} {
		r.certificate(route.CertificateCollection, c.name, c.host, c.hours*time.Hour)
		r.want(r.shown("WWW.shop.test"), c.name)
	}
	r.want(<-r.post("https://www.shop.test/"), "200 a / order", "HTTP/2")
	r.want(<-r.post("http://www.shop.test/x"), "308", "https://www.shop.test/x")
	r.want(r.shown("www.shop.test", alpnChallenge), "proof acme-tls/1")
	r.want(r.ask("http://www.shop.test"+challengePath+"token", nil), "200 token.key")
	r.want(r.ask("http://other.test"+challengePath+"token", nil), "404")
	r.certs.apply(t.Context(), &api.CertificateChanges{Removed: []string{route.ChallengeCollection + "/proof"}})
	r.want(r.shown("www.shop.test", alpnChallenge), "unrecognized name")
}

func TestNextDaemonTakesOver(t *testing.T) {
	r := newRig(t)
	r.service("web", "shop.test https=optional", nil)
	r.task("web", "a", 1, nil)
	r.certificate(route.CertificateCollection, "kept", "shop.test", time.Hour)
	r.Close()
	answer := r.raw("GET / HTTP/1.0\r\nHost: shop.test\r\n\r\n")
	r.start()
	r.want(answer(), "200 OK")
	r.want(r.shown("shop.test"), "kept")

	r.Close()
	r.mesh.Services = immutable.Map[string, *api.ServiceEndpoint]{}
	if r.start(); len(r.fds) > 0 {
		t.Errorf("kept without a route: %v", r.fds)
	}
}

func TestPortsOfOthersAreLeftAlone(t *testing.T) {
	r := newRig(t)
	r.held = []*api.FactPort{{Protocol: "tcp", Port: 443, Holder: "nginx"}, {Protocol: "udp", Port: 80}}
	r.mesh.Services = r.mesh.Services.With("t", &api.ServiceEndpoint{Name: "traefik", Ports: []*api.PortConfig{{Protocol: "tcp", Published: 80, Mode: "host"}}})
	r.service("web", "shop.test", nil)
	r.task("web", "a", 1, nil)
	if r.want(fmt.Sprint(r.ports.problems()), "port 80 is published by service traefik", "port 443 is in use by nginx"); len(r.addrs) > 0 {
		t.Errorf("listens on %v", r.addrs)
	}
	r.mesh.Services = r.mesh.Services.Without("t")
	r.apply()
	r.certificate(route.CertificateCollection, "own", "shop.test", time.Hour)
	r.want(r.ask("http://shop.test/", nil), "200 a") // and no redirect to nginx

	r.ports.mu.Lock()
	r.held, r.ports.all[1].heldAt = nil, time.Now().Add(-portQuiet)
	r.ports.mu.Unlock()
	r.apply()
	r.want(r.shown("shop.test")+fmt.Sprint(r.ports.problems()), "own []")
}

func TestSilentClientKeepsNobodyOut(t *testing.T) {
	r := newRig(t)
	r.ports.maxConns = 8
	r.service("web", "shop.test", nil)
	r.task("web", "a", 1, nil)
	began, first := time.Now(), r.raw("")
	for range 3 * r.ports.maxConns {
		c, err := r.dial(t.Context(), "", ":80")
		r.must(err)
		defer c.Close()
	}
	r.want(r.ask("http://shop.test/", nil), "200 a")
	if first() != "" || time.Since(began) >= headerTimeout {
		t.Error("the oldest silent connection did not make room")
	}
}
