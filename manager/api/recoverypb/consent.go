package recoverypb

import (
	"fmt"
	"time"

	"google.golang.org/grpc/metadata"
)

// How long a node must have been running without a leader before it follows a recovered cluster by itself.
const (
	// FollowAfter outlasts the reboot of a cluster's only manager.
	FollowAfter = 3 * time.Minute
	// FollowSoon outlasts an election. It applies to a manager at the address of one of the node's own, and after a take-over.
	FollowSoon = 20 * time.Second
)

// Consent says which generations of its cluster a node would follow now.
type Consent struct {
	Own         uint64 // the one that it follows
	Above, UpTo uint64 // later ones
}

// Allows reports whether a manager of the generation may serve the node.
func (c Consent) Allows(generation uint64) bool {
	return generation <= c.Own || c.Above < generation && generation <= c.UpTo
}

const consentHeader = "skein-consent"

// Headers go with each call of a node to a manager, so that a recovered one refuses it before anything is done.
func (c Consent) Headers() []string {
	return []string{consentHeader, fmt.Sprint(c.Own, c.Above, c.UpTo)}
}

// ConsentOf reads the headers of a call. Nodes of older versions send none.
func ConsentOf(md metadata.MD) (c Consent, sent bool) {
	values := md.Get(consentHeader)
	if len(values) == 0 {
		return c, false
	}
	_, err := fmt.Sscan(values[0], &c.Own, &c.Above, &c.UpTo)
	return c, err == nil
}
