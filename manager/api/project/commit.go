package project

// Commit is the state of the Git checkout whose code a revision runs.
type Commit struct {
	ID      string `json:",omitempty"`
	Subject string `json:",omitempty"`
	// Dirty: the checkout had changes that were not committed.
	Dirty bool `json:",omitempty"`
}
