package project

// This file describes where the values of a deploy come from. A source of values is one user's env file, secret's file or shell in
// one folder. Package variables has the rule that decides by them.

// ValueKind says how a value gets into a stack.
type ValueKind string

// The kinds of values.
const (
	KindVariable   ValueKind = "variable" // it replaces ${NAME}
	KindEnvFileKey ValueKind = "env_file" // it is a line of a service's env_file
	KindSecretFile ValueKind = "secret"   // it is the content of a secret's file
)

// Supply is the part of a Review that says where values come from. It has no values and no digests, since it is sent in a query.
type Supply struct {
	// After is the Source.Deploy whose values the client has compared its own with. It is empty for a new stack.
	After  string           `json:",omitempty"`
	Values []SuppliedValues `json:",omitempty"`
}

// SuppliedValues names values of the project that one source has too. A value that two sources have is listed for both.
type SuppliedValues struct {
	// Source identifies the source among those of the request's author.
	Source string
	Kind   ValueKind
	// File is the env_file that has the keys, and Service one that gets them from there.
	File, Service string `json:",omitempty"`
	// Names are those of the variables, keys or secrets.
	Names []string
	// Committed names those whose values are in the checkout's commit.
	Committed []string `json:",omitempty"`
	// Rotated names those that replace the value of "skein env set".
	Rotated []string `json:",omitempty"`
}

// ValueMemory is what a stack remembers of its deployed values. Its maps have the names of variables.Named as keys, and digests as
// values, the newest first. It is hidden like Source.Values.
type ValueMemory struct {
	// Sources begins with the one that has deployed last.
	Sources []RememberedSource `json:",omitempty"`
	// Committed has the values that were seen in a commit.
	Committed map[string][]string `json:",omitempty"`
}

// RememberedSource has the values that a source had while they were deployed.
type RememberedSource struct {
	// User is empty in a Record for the sources of the caller.
	User    string `json:",omitempty"`
	ID      string
	Digests map[string][]string
}
