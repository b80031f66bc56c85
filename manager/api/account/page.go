package account

import (
	"net/netip"
	"time"
)

// Page is how the managers serve the web page. It is stored: add fields, change none.
type Page struct {
	Host        string        // empty: the page is off
	SessionLife time.Duration // nanoseconds; 0: DefaultSessionLife

	// These are for logins by OpenID Connect. The secret is never shown.
	Issuer, ClientID, ClientSecret string `json:",omitempty"`
	// TrustUnverified accepts mail addresses that the provider does not mark as verified.
	TrustUnverified bool `json:",omitempty"`
}

// DefaultSessionLife covers a working day.
const DefaultSessionLife = 12 * time.Hour

// CallbackPath is where an OpenID provider sends a browser back to.
const CallbackPath = "/oidc"

// URL has no slash at its end.
func (p Page) URL() string { return "https://" + p.Host }

// LinkRequest asks for an address that logs a user in once.
type LinkRequest struct {
	TTL time.Duration // nanoseconds
}

// Link is the answer.
type Link struct{ URL string }

// StackFile is the Compose file that was last sent from the page. It is stored: add fields, change none.
type StackFile struct {
	Text      string   // empty: there is none
	Variables []string `json:",omitempty"` // only their names: values are often secret
	Profiles  string   `json:",omitempty"` // the value of COMPOSE_PROFILES
	Deploy    string   `json:",omitempty"` // id of the one that it started

	// The leader sets these.
	Author string    `json:",omitempty"`
	Saved  time.Time `json:",omitzero"`
}

// MaxStackFile bounds a StackFile, in bytes.
const MaxStackFile = 128 << 10

// Routes of the leader for the manager that serves the page. No HTTP request has their patterns.
const (
	RouteBeginLogin = "begin a login" // Login → Link, at the provider
	RouteLogIn      = "log in"        // Login → Token, the session
	RouteLogOut     = "log out"       // Login → Token, the session
)

// Login has what a browser has shown.
type Login struct {
	Session string // the secret of the session that begins or ends
	Link    string // the secret of a link

	// Seed is the secret of the browser that has begun a login at the provider. It has come back with Code and State.
	Seed, Code, State string

	// Client is the browser's address. It is sent as the request's Ref.
	Client netip.Addr `json:"-"`
}

// Standing is what a manager knows of its cluster without asking the leader.
type Standing struct {
	Quorum bool
	// The rest is only filled without a quorum.
	Reached, Missing []string // host names of managers
	Sites            []Site
	MoreSites        int // that were not asked
}

// Site is a route, and the status that a request for it has got; 0: none in time.
type Site struct {
	Name   string
	Status int
}
