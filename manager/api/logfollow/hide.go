package logfollow

// Parameters of a request for logs.
const (
	// HideQuery asks the manager to hide a service's outside values and secrets in each line.
	HideQuery = "hide-credentials"
	// UnhiddenStackQuery names a stack whose lines a search leaves as they were written, in spite of HideQuery.
	UnhiddenStackQuery = "unhidden-stack"
)
