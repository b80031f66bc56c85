// Package certificate has the requests and answers of /skein/certificates and /skein/acme. No answer has a field for a key.
package certificate

import "time"

// MaxFileBytes bounds a file of certificates or a key.
const MaxFileBytes = 64 << 10

// Sources of a certificate.
const (
	SourceACME = "acme"
	SourceOwn  = "own"
)

// States of a certificate.
const (
	Missing  = "missing"  // there is none, and ACME is off
	Ordering = "ordering" // the first one is on its way
	Valid    = "valid"
	Renewing = "renewing"
	Failed   = "failed"   // the last attempt did; an earlier certificate is still served
	Expiring = "expiring" // its end is near and nothing renews it
	Expired  = "expired"
	Unused   = "unused" // no route has the host
)

// Details are read from a certificate. They are stored.
type Details struct {
	Hosts     []string  `json:",omitempty"`
	Issuer    string    `json:",omitempty"`
	Serial    string    `json:",omitempty"` // hexadecimal
	NotBefore time.Time `json:",omitzero"`
	NotAfter  time.Time `json:",omitzero"`
}

// Lifetime is how long the certificate is valid in all.
func (d Details) Lifetime() time.Duration { return d.NotAfter.Sub(d.NotBefore) }

// Status describes the certificate of a route's host, or one that an admin added.
type Status struct {
	Name   string
	Source string
	Stack  string `json:",omitempty"` // that has the host
	State  string
	Reason string `json:",omitempty"`
	Details
	NextAttempt time.Time `json:",omitzero"`  // to order or renew
	Failures    int       `json:",omitempty"` // in a row
	Shared      bool      `json:",omitempty"` // a wildcard that an admin ordered for all stacks
	Domain      bool      `json:",omitempty"` // a customer's domain
}

// AddRequest adds an own certificate, or replaces the one of that name.
type AddRequest struct {
	Name string // empty: the first host of the certificate
	// Files hold the certificate, its intermediates and its key between them, in any order, as PEM or DER.
	Files []File
}

// File is the content of a file, and its name for messages.
type File struct {
	Name string
	Data []byte
}

// Settings say where and how certificates are ordered. They are stored.
type Settings struct {
	Directory  string
	Email      string   `json:",omitempty"`
	Root       []byte   `json:",omitempty"` // PEM: trusted for the directory's HTTPS in place of the system's roots
	Profile    string   `json:",omitempty"`
	Challenges []string `json:",omitempty"` // in order of preference; empty: http-01, tls-alpn-01, dns-01
}

// ACMERequest turns ACME on, or replaces its settings.
type ACMERequest struct {
	Settings
	AcceptTerms bool
	// EABKeyID and EABKey (base64) bind a new account to one that the CA knows. They are not stored.
	EABKeyID string `json:",omitempty"`
	EABKey   string `json:",omitempty"`
}

// ACME is the cluster's account. It is stored.
type ACME struct {
	Enabled bool
	Settings
	Account    string    `json:",omitempty"` // URL
	Terms      string    `json:",omitempty"` // URL
	AcceptedBy string    `json:",omitempty"`
	AcceptedAt time.Time `json:",omitzero"`
}
