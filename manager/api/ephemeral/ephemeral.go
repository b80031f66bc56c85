// Package ephemeral tells the ports that a kernel picks from those that a server is configured with. Managers and nodes must agree on
// that, or a task would be told to open a port that does not count.
package ephemeral

// The kernel's range in a new network namespace.
const (
	first = 32768
	last  = 60999
)

// Includes reports whether the kernel may have picked a port.
func Includes(port uint32) bool { return port >= first && port <= last }
