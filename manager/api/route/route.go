// Package route describes HTTP routes: the labels that declare them, what the nodes' proxies are told, and what they report.
// Its functions are pure; the CLI, agents and managers share it.
package route

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"skein/runtime/reason"
)

// The ports on which every node answers.
const (
	HTTPPort  = 80
	HTTPSPort = 443
)

// Values of Route.HTTPS.
const (
	HTTPSAuto     = "auto"     // HTTP is redirected once the host has a certificate
	HTTPSAlways   = "always"   // HTTP is redirected
	HTTPSOptional = "optional" // both are served
	HTTPSOff      = "off"      // no certificate is ordered, nothing is redirected
)

// Route sends the requests for a host and a path to a service. Its JSON is in the agents' journals: add fields, change none.
type Route struct {
	Host            string // lower case; "*.example.com" stands for one label more
	Path            string // "/", or whole segments without a slash at the end
	Port            uint16 `json:",omitempty"` // of the tasks; 0: see OfSpec
	HTTPS           string
	H2C             bool           `json:",omitempty"` // tasks get all requests by HTTP/2, not only those of gRPC
	StripPath       bool           `json:",omitempty"`
	Sticky          bool           `json:",omitempty"`
	Compress        bool           `json:",omitempty"`
	Log             bool           `json:",omitempty"`
	MaxBody         int64          `json:",omitempty"` // bytes; 0: no limit
	Timeout         time.Duration  // from the end of the request to the header of the response; 0: no limit
	Hold            time.Duration  // how long a request waits for a ready task
	Retries         int            // further tasks that are tried
	TrustedProxies  []netip.Prefix `json:",omitempty"` // whose X-Forwarded headers are believed
	Maintenance     bool           `json:",omitempty"`
	MaintenancePage string         `json:",omitempty"` // HTML
	Ask             string         `json:",omitempty"` // of AnyHost: the path at which the app agrees to a certificate
	IdentityHeaders []string       `json:",omitempty"` // canonical names of headers that only TrustedProxies may send
	Redirect        string         `json:",omitempty"` // [SCHEME://]HOST[:PORT][/PATH]; the route then leads to no task
	Gate

	MaxConcurrency int           `json:",omitempty"` // open requests of one node at one task; 0: no limit
	QueueTimeout   time.Duration `json:",omitempty"` // how long further ones wait; 0 without a limit

	BufferUploads bool `json:",omitempty"` // buffer-uploads is on
	StreamUploads bool `json:",omitempty"` // buffer-uploads is off; with neither, most bodies of up to 100 MiB are buffered

	ScriptQueueTimeout time.Duration `json:",omitempty"` // for the site's scripts and styles; 0: QueueTimeout. Only nodes are sent it

	// MaintenanceOff says that the maintenance of a route above does not apply. Only ForProxies and ForStatus set it.
	MaintenanceOff bool `json:",omitempty"`

	ResponseHeaders map[string]string `json:",omitempty"` // by canonical name; an empty value removes the header

	// ClosedOnOlderNodes says to disregard Maintenance. Leaders up to 0.15.0 set both on routes with a password or an allowlist,
	// and a node that was held back since then starts with such a table from its journal.
	ClosedOnOlderNodes bool `json:",omitempty"`
}

// String returns the host with the path.
func (r Route) String() string { return r.Host + strings.TrimSuffix(r.Path, "/") }

// Same reports whether both routes are for the same requests.
func (r Route) Same(o Route) bool { return r.Host == o.Host && r.Path == o.Path }

// Wildcard returns the name with a star that covers a host.
func Wildcard(host string) string {
	_, parent, _ := strings.Cut(host, ".")
	return "*." + parent
}

// Service is what the mesh table says of a service with routes.
type Service struct {
	// StreamGrace is how long WebSockets and other streams without an end of their own stay with a task that is to stop; 0: until it stops.
	StreamGrace time.Duration `json:",omitempty"`

	Routes  []Route
	Created int64  // unix nanos: of two services with the same route, the older one gets the requests
	Split   *Split `json:",omitempty"`

	ClusterProxies []netip.Prefix `json:",omitempty"` // the cluster's trusted proxies; the same in all services
	// OrdersCertificates says that ACME is on, so a host without a certificate awaits one. It is the same in all services.
	OrdersCertificates bool `json:",omitempty"`
	// BuffersByDefault is always true. Without it, a node of 0.16.0 buffers only where Route.BufferUploads says so.
	BuffersByDefault bool `json:",omitempty"`
	// InheritsMaintenance is always true. A leader of 0.16.0 sends no Route.MaintenanceOff, so under it a node closes no path below a route.
	InheritsMaintenance bool `json:",omitempty"`
	// LearnsLimit says that a proxy may limit page loads once the service has collapsed: see MayLearnLimit.
	LearnsLimit bool `json:",omitempty"`
	// Updating: an update is in progress or paused, so a new task that no route reaches fails instead of replacing a good one.
	Updating bool `json:",omitempty"`
	// FormerVersions numbers the version of each revision that runs something else than the service's spec. Scaling makes a new revision
	// of the same version.
	FormerVersions map[uint64]uint64 `json:",omitempty"`
}

// DefaultStreamGrace is Service.StreamGrace while no label says how long a task's clients are waited for.
const DefaultStreamGrace = 15 * time.Second

// Split gives the tasks of some revisions together a share of the requests, and all other tasks the rest. A side without a ready task
// gets nothing. 0 and 100 overrule sticky sessions.
type Split struct {
	Revisions []uint64
	Percent   int
	// Recall says that the other tasks were called back because these look worse. No cookie keeps a client with one side, since both are
	// to get the same traffic.
	Recall bool `json:",omitempty"`
}

// The collections of documents that nodes follow.
const (
	CertificateCollection = "route-certificates"
	ChallengeCollection   = "route-challenges"
	SplitCollection       = "route-splits"
)

// Certificate is served for the names in its leaf.
type Certificate struct {
	Chain, Key []byte // PEM
	Domain     bool   `json:",omitempty"` // it is for a customer's domain
}

// Challenge is the answer to an ACME server: KeyAuth for HTTP-01 if there is a Token, the certificate for TLS-ALPN-01 if there is a Chain.
type Challenge struct {
	Host, Token, KeyAuth string
	Chain, Key           []byte // PEM
}

// Status is a route as the API shows it.
type Status struct {
	Name string // host and path
	Route
	Service    string
	ServiceID  string
	Stack      string   `json:",omitempty"`
	Tasks      int      // that get requests
	Split      *Split   `json:",omitempty"`
	PasswordOf []string `json:",omitempty"` // the routes whose password a client must know: this one, or one above it
	AllowOf    []string `json:",omitempty"` // the same for lists of addresses
	ServedOn   string   `json:",omitempty"` // names nodes; empty: all
	Problems   []string `json:",omitempty"`
	// MaintenanceOf names the route above this one whose maintenance covers it. Maintenance is set then too.
	MaintenanceOf string `json:",omitempty"`
	// Codes has the code of each of the problems that has one.
	Codes   map[string]reason.Code `json:",omitempty"`
	Traffic *Traffic               `json:",omitempty"` // of the whole service; not in lists
	Ejected []Ejection             `json:",omitempty"` // of the whole service
}

// AddProblem adds one with a code. Copies of the status keep theirs.
func (s *Status) AddProblem(code reason.Code, text string) {
	codes := map[string]reason.Code{text: code}
	maps.Copy(codes, s.Codes)
	s.Problems, s.Codes = append(slices.Clip(s.Problems), text), codes
}
