package api

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// StackLabel names the stack of a service, network, secret or config.
const StackLabel = "com.docker.stack.namespace"

// The roles of a user. All but admin hold for all stacks, or with ":STACK" for one.
const (
	UserAdmin   = "admin"
	UserDeploy  = "deploy"
	UserPreview = "preview"
	UserRead    = "read"
)

// The kinds of a Proof.
const (
	ProofSecret      = "secret"
	ProofCertificate = "certificate"
	ProofNode        = "node"
	ProofLink        = "link"    // to the web page
	ProofSession     = "session" // there
)

// NewProof returns the proof of a secret, or of a certificate in DER.
func NewProof(kind string, content []byte) *Proof {
	sum := sha256.Sum256(content)
	return &Proof{Kind: kind, Value: hex.EncodeToString(sum[:])}
}

// IsAdmin reports whether the user may do everything.
func (u *User) IsAdmin() bool { return slices.Contains(u.Roles, UserAdmin) }

// MayDeploy reports whether the user may change a stack. Only admins change what is in no stack.
func (u *User) MayDeploy(stack string) bool {
	return u.IsAdmin() || stack != "" && u.has(UserDeploy, stack)
}

// MayPreview reports whether the user may make, change and remove previews of a stack.
func (u *User) MayPreview(stack string) bool { return u.IsAdmin() || u.has(UserPreview, stack) }

// MayRead reports whether the user may look at a stack, or with "" at what is in none.
func (u *User) MayRead(stack string) bool { return u.MayDeploy(stack) || u.has(UserRead, stack) }

func (u *User) has(role, stack string) bool {
	return slices.Contains(u.Roles, role) || slices.Contains(u.Roles, role+":"+stack)
}

// Granted reports whether the user's services may use something that is not their stack's.
func (u *User) Granted(kind, name string) bool { return slices.Contains(u.Grants, kind+":"+name) }

// Author is who makes a request of the Docker API: a user, or else an account on a node's socket.
type Author struct {
	User string `json:",omitempty"`
	Node string `json:",omitempty"`
	UID  string `json:",omitempty"`
}

// String is the author as events and histories show it, empty for nobody.
func (a Author) String() string {
	switch {
	case a.User != "":
		return "user " + a.User
	case a.UID != "":
		return "uid " + a.UID + " on node " + a.Node
	case a.Node != "":
		return "node " + a.Node
	}
	return ""
}

type authorKey struct{}

// WithAuthor sets the author of a request.
func WithAuthor(ctx context.Context, a Author) context.Context {
	return context.WithValue(ctx, authorKey{}, a)
}

// AuthorFrom returns the author of a request; it is zero for what the daemon does by itself.
func AuthorFrom(ctx context.Context) Author {
	a, _ := ctx.Value(authorKey{}).(Author)
	return a
}
