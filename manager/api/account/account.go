// Package account has what clients and the API exchange about users and their tokens.
package account

import "time"

// TokenHeader carries a user's token on a node's socket.
const TokenHeader = "X-Skein-Token"

// User is a user with its rights.
type User struct {
	Name          string
	Roles, Grants []string
}

// UserChange creates or updates a user.
type UserChange struct {
	Name                    string
	AddRoles, RemoveRoles   []string
	AddGrants, RemoveGrants []string
}

// TokenRequest asks for a token: a secret, unless it has a certificate or a node.
type TokenRequest struct {
	User        string
	Description string
	TTL         time.Duration // 0: until it is revoked
	Certificate []byte        // DER; its key stays with the client
	Node        string        // a worker whose socket is to act as the user
}

// NewToken is the answer to a TokenRequest.
type NewToken struct {
	ID        string
	Secret    string `json:",omitempty"` // in this answer only
	Authority []byte `json:",omitempty"` // DER; what a client with a certificate trusts
	// APIAddr is the ADDRESS:PORT at which the manager that answered takes certificates. It is empty if it takes none.
	APIAddr string
}

// Token describes a token.
type Token struct {
	ID, User, Kind string
	Node           string `json:",omitempty"`
	Description    string `json:",omitempty"`
	CreatedAt      time.Time
	ExpiresAt      time.Time `json:",omitzero"`
}
