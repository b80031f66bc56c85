package route

import (
	"errors"
	"net/netip"
	"strings"
)

// MaxTested is how many routes of a service get test requests, from "skein why" or from a deploy.
const MaxTested = 3

// Errors of a test request that a daemon gives to its own proxy.
var (
	ErrNotInTable = errors.New("the node does not know the route yet")
	ErrNoHTTPS    = errors.New("the route has no certificate, and none will be ordered")
)

// Testable reports whether a plain GET would reach a task, once it has passed the route's password and allowlist.
func (s Status) Testable() bool {
	return !s.IsAnsweredByProxy() && !s.H2C && !strings.Contains(s.Host, "*")
}

// IsAnsweredByProxy reports whether no request to the route reaches a task.
func (s Status) IsAnsweredByProxy() bool { return s.Redirect != "" || s.Maintenance }

// IsGuarded reports whether a password or an allowlist stands before the route. A test request passes those only from inside a daemon.
func (s Status) IsGuarded() bool { return len(s.PasswordOf)+len(s.AllowOf) > 0 }

// TestableThrough reports whether test requests may go to a node's address. Among several nodes, a local one would lead elsewhere.
func TestableThrough(node netip.Addr, clusterSize int) bool {
	return node.IsGlobalUnicast() || clusterSize == 1
}

const (
	// TestRevisionHeader of a test request, which may be repeated, names the revisions whose tasks may answer it.
	TestRevisionHeader = "Skein-Test-Revision"
	// NoSuchTaskHeader marks a proxy's answer that no such task is in rotation.
	NoSuchTaskHeader = "Skein-Test-No-Task"
)
