package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"skein/manager/feature/outbound"
	"skein/runtime/retryafter"
)

const (
	requestTimeout = 30 * time.Second
	maxAnswerBytes = 256 << 10
	maxRetryAfter  = 7 * 24 * time.Hour
	maxReason      = 600 // characters
)

// client talks to the CA, for one goroutine.
type client struct {
	*acme.Client
	account acme.Account
	// An admin chose host, so it may be internal. Any other one was named by the CA and is checked like the URLs of users.
	host           string
	toHost, toRest *http.Transport
	// retryAt is the Retry-After of the last answer, which acmez does not pass on.
	retryAt time.Time
	// refusedUntil is the same, if that answer was an error.
	refusedUntil time.Time
}

func (k *keeper) connect(a account) (*client, error) {
	key, err := decodeKey(a.Key)
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(a.Directory)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if len(a.Root) > 0 {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM(a.Root)
	}
	transport := func(d *net.Dialer) *http.Transport {
		if !k.cfg.AllowPublic {
			keepPrivate(d)
		}
		return &http.Transport{DialContext: d.DialContext, TLSClientConfig: config, MaxResponseHeaderBytes: maxAnswerBytes}
	}
	c := &client{
		account: acme.Account{Location: a.Account, PrivateKey: key},
		host:    u.Host, toHost: transport(&net.Dialer{Timeout: requestTimeout}), toRest: transport(outbound.Dialer(k.Store)),
	}
	if k.cfg.AllowPublic {
		c.toHost.Proxy = http.ProxyFromEnvironment
	}
	c.Client = &acme.Client{Directory: a.Directory, UserAgent: "skein", HTTPClient: &http.Client{Transport: c, Timeout: requestTimeout}}
	c.PollTimeout = -1 // jobs poll by themselves: acmez sleeps as long as the CA likes
	return c, nil
}

// keepPrivate makes a dialer refuse public addresses.
func keepPrivate(d *net.Dialer) {
	benchmarking := netip.MustParsePrefix("198.18.0.0/15") // development clusters live there
	next := d.Control
	d.Control = func(network, address string, conn syscall.RawConn) error {
		to, _ := netip.ParseAddrPort(address)
		if a := to.Addr().Unmap(); !a.IsLoopback() && !a.IsPrivate() && !benchmarking.Contains(a) {
			return errors.New("the address is public, and the leader runs with --acme-private-only, as nodes of skein dev do: use a local CA")
		}
		if next == nil {
			return nil
		}
		return next(network, address, conn)
	}
}

func (c *client) close() {
	c.toHost.CloseIdleConnections()
	c.toRest.CloseIdleConnections()
}

// RoundTrip implements http.RoundTripper.
func (c *client) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" {
		return nil, errors.New("the CA named a URL without HTTPS")
	}
	transport := c.toRest
	if r.URL.Host == c.host {
		transport = c.toHost
	}
	resp, err := transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	c.retryAt, c.refusedUntil = time.Time{}, time.Time{}
	if wait, asks := retryafter.Parse(resp.Header); asks {
		c.retryAt = time.Now().Add(min(wait, maxRetryAfter))
	}
	if resp.StatusCode >= http.StatusBadRequest {
		c.refusedUntil = c.retryAt
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxAnswerBytes)
	return resp, nil
}

func isProblem(err error, kind string) bool {
	p, ok := errors.AsType[acme.Problem](err)
	return ok && p.Type == kind
}

// refused reports whether the CA would answer the same request in the same way later.
func refused(err error) bool {
	p, ok := errors.AsType[acme.Problem](err)
	return ok && p.Status < http.StatusInternalServerError && p.Type != acme.ProblemTypeRateLimited && p.Type != acme.ProblemTypeBadNonce
}

// explain words an error as one line, without the layers that acmez wraps it in.
func explain(err error) string {
	text, advice := err.Error(), ""
	if p, ok := errors.AsType[acme.Problem](err); ok {
		text = fmt.Sprintf("the CA says: %s (%s)", p.Detail, strings.TrimPrefix(p.Type, acme.ProblemTypeNamespace))
		if p.Type == acme.ProblemTypeAccountDoesNotExist {
			advice = ": register again with: skein certificate acme set"
		}
	} else if u, ok := errors.AsType[*url.Error](err); ok {
		text = "cannot reach the CA: " + u.Err.Error()
		if errors.As(err, &x509.UnknownAuthorityError{}) {
			advice = ": give its root certificate with --ca-root"
		}
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !strconv.IsPrint(r) })
	return fmt.Sprintf("%.*s%s", maxReason, strings.Join(words, " "), advice)
}
