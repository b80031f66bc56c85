package route

import (
	"net/netip"
	"strings"
)

// MaxTested is how many routes of a service get test requests, from "skein why" or from a deploy.
const MaxTested = 3

// Testable reports whether a plain GET without credentials would reach a task.
func (s Status) Testable() bool {
	answeredByProxy := s.Redirect != "" || s.Maintenance
	guarded := len(s.PasswordOf)+len(s.AllowOf) > 0
	return !answeredByProxy && !guarded && !s.H2C && !strings.Contains(s.Host, "*")
}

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
