package route

import (
	"net/http"
	"slices"
)

// ClientGone stands for a request whose client has left before the answer.
const ClientGone = 499

// telling are the statuses that point to a cause. Nodes of two versions share the order, so new ones go last.
var telling = [...]int{400, 401, 403, 404, 405, 408, 413, 414, 421, 422, 426, 429, 431, ClientGone, 502, 503, 504}

// Statuses counts the answers that have a telling status.
type Statuses [len(telling)]uint64

// Observe counts one.
func (s *Statuses) Observe(status int) {
	if i := slices.Index(telling[:], status); i >= 0 {
		s[i]++
	}
}

// Map leaves out those that were not seen.
func (s Statuses) Map() (counts map[int]uint64) {
	for i, n := range s {
		if n > 0 {
			if counts == nil {
				counts = map[int]uint64{}
			}
			counts[telling[i]] = n
		}
	}
	return counts
}

// Succeeded counts the attempts that got no server error, no redirect and no telling status.
func (c Counters) Succeeded() uint64 {
	others := c.Errors + c.Redirects
	for i, n := range c.Statuses {
		if telling[i] < http.StatusInternalServerError { // Errors has the rest.
			others += n
		}
	}
	return c.Requests - min(c.Requests, others)
}
