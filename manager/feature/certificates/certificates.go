// Package certificates gets and keeps the certificates of routes: by ACME, or from an admin.
//
// The leader orders. Each step of an order is in the store before the CA hears of the next, so any later leader continues it.
// Package routes carries certificates and challenge answers to the nodes. No answer of the API, event or log line holds a key.
package certificates

import (
	"context"
	"net"
	"time"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/api/endpoint"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/routestate"
)

const (
	accounts store.Collection[account]             = routestate.ACMECollection
	records  store.Collection[record]              = "acme-hosts"
	owned    store.Collection[certificate.Details] = "own-certificates"

	accountName = routestate.ACMEName

	// Prefixes of names in routes.Certificates.
	acmePrefix = route.ACMEPrefix
	ownPrefix  = "own/"

	// Every node holds all certificates.
	maxRecords = 1000 // without customers' domains
	maxOwned   = 100
)

// Config is what root sets on a manager's node. The API cannot change it.
type Config struct {
	// DNSHook is the program that publishes TXT records for dns-01; empty: there is none.
	DNSHook string
	// AllowPublic allows a CA at a public address.
	AllowPublic bool
	// AskApp asks the service of the route for any host whether it wants a domain: nil is yes, route.ErrDomainRefused is no.
	AskApp func(ctx context.Context, domain string) error
	// LookupHost returns the addresses of a host; nil: the machine's resolver does.
	LookupHost func(ctx context.Context, host string) ([]string, error)
}

// Nodes are the proxies of all nodes.
type Nodes interface {
	// Delivered returns when they serve what is in the store at the time of the call.
	Delivered(context.Context) error
	// Agreed has the customers' domains for which they want a certificate.
	Agreed() <-chan string
	// Visited has the hosts of routes for which they have had a handshake and no valid certificate.
	Visited() <-chan string
}

type account struct {
	certificate.ACME
	Key []byte // PEM
}

// record is the state of ACME for one host.
type record struct {
	Issued  issued  `json:",omitzero"`
	Order   *order  `json:",omitempty"`
	Failure failure `json:",omitzero"`
	// Requested is set while a renewal that an admin asked for is open.
	Requested bool `json:",omitempty"`
	// FailedChallenge is the type that failed last. It outlives a success, so that a renewal begins with the type that worked.
	FailedChallenge string `json:",omitempty"`
	// Shared is set for a wildcard that an admin has ordered. It needs no route.
	Shared bool `json:",omitempty"`
	// Domain is set for a customer's domain, which the route for any host gets.
	Domain bool `json:",omitempty"`
}

// issued describes the certificate that is served.
type issued struct {
	certificate.Details
	Directory, Account     string
	At                     time.Time
	WindowStart, WindowEnd time.Time // for renewal, as the CA suggests; zero: it does not
	RenewAt                time.Time
	CheckAt                time.Time // when to ask for the window again
}

// order is an order in progress.
type order struct {
	Account   string
	Key       []byte // PEM, of the certificate to come
	URL       string // empty until the CA has answered
	Challenge string // type
	TXT       string // value that the DNS hook may have published
	Failures  int
}

type keeper struct {
	feature.Env
	cfg   Config
	nodes Nodes
}

// New returns the feature.
func New(env feature.Env, cfg Config, nodes Nodes) feature.Feature {
	if cfg.LookupHost == nil {
		cfg.LookupHost = net.DefaultResolver.LookupHost
	}

	k := &keeper{Env: env, cfg: cfg, nodes: nodes}
	return feature.Feature{Name: "certificates", Lead: k.lead, Routes: feature.Routes(
		endpoint.Bind(endpoint.GetACME, k.showAccount),
		endpoint.BindBody(endpoint.EnableACME, k.enable),
		endpoint.Bind(endpoint.DisableACME, k.disable),
		endpoint.Bind(endpoint.ListCertificates, k.list),
		endpoint.Bind(endpoint.GetCertificate, k.inspect),
		endpoint.BindBody(endpoint.AddCertificate, k.add),
		endpoint.Bind(endpoint.RemoveCertificate, k.remove),
		endpoint.Bind(endpoint.RenewCertificate, k.renew),
		endpoint.Bind(endpoint.OrderWildcard, k.orderWildcard),
	)}
}

func (k *keeper) commit(ctx context.Context, changes ...*api.Change) error {
	_, err := k.Store.Update(ctx, func(tx store.WriteTx) error {
		tx.Add(changes...)
		return nil
	})
	return err
}
