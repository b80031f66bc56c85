// Package certificates gets and keeps the certificates of routes: by ACME, or from an admin.
//
// The leader orders. Each step of an order is in the store before the CA hears of the next, so any later leader continues it.
// Package routes carries certificates and challenge answers to the nodes. No answer of the API, event or log line holds a key.
package certificates

import (
	"context"
	"time"

	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/feature"
	"skein/manager/store"
)

const (
	accounts store.Collection[account]             = "acme"
	records  store.Collection[record]              = "acme-hosts"
	owned    store.Collection[certificate.Details] = "own-certificates"

	accountName = "account"

	// Prefixes of names in routes.Certificates.
	acmePrefix = "acme/"
	ownPrefix  = "own/"

	// Every node holds all certificates.
	maxRecords = 1000
	maxOwned   = 100
)

// Config is what root sets on a manager's node. The API cannot change it.
type Config struct {
	// DNSHook is the program that publishes TXT records for dns-01; empty: there is none.
	DNSHook string
	// AllowPublic allows a CA at a public address.
	AllowPublic bool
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

type failure struct {
	Count   int
	Reason  string
	RetryAt time.Time
	// AccountVersion is that of the settings that failed. Other settings are tried at once.
	AccountVersion uint64
}

type keeper struct {
	feature.Env
	cfg       Config
	delivered func(context.Context) error
}

// New returns the feature. delivered returns when the nodes serve what is in the store at the time of the call.
func New(env feature.Env, cfg Config, delivered func(context.Context) error) feature.Feature {
	k := &keeper{Env: env, cfg: cfg, delivered: delivered}
	return feature.Feature{Name: "certificates", Lead: k.lead, Routes: map[string]feature.Handler{
		"GET /skein/acme":                     k.showAccount,
		"POST /skein/acme":                    k.enable,
		"DELETE /skein/acme":                  k.disable,
		"GET /skein/certificates":             k.list,
		"GET /skein/certificates/{id}":        k.inspect,
		"POST /skein/certificates":            k.add,
		"DELETE /skein/certificates/{id}":     k.remove,
		"POST /skein/certificates/{id}/renew": k.renew,
	}}
}

func (k *keeper) commit(ctx context.Context, changes ...*api.Change) error {
	_, err := k.Store.Update(ctx, func(tx store.WriteTx) error {
		for _, c := range changes {
			tx.Add(c)
		}
		return nil
	})
	return err
}
