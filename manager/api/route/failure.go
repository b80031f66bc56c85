package route

import (
	"net/http"
	"strings"
	"time"
)

// MaxFailures of one service are in a report.
const MaxFailures = 8

// gaveUpAfter is the wait after which a client that leaves has missed its answer. One that leaves earlier says nothing about the service.
const gaveUpAfter = time.Second

// Failure is an example of the requests that got a server error or no answer, for a verdict to name.
type Failure struct {
	Revision uint64
	Path     string // see PathPattern
	Status   int
	BrokeOff bool `json:",omitempty"` // the task sent that status, and only a part of the body
}

// Failed reports whether a request has ended with a server error, or with a client that gave up waiting.
func Failed(status int, latency time.Duration) bool {
	return status >= http.StatusInternalServerError || gaveUp(status, latency)
}

func gaveUp(status int, latency time.Duration) bool {
	return status == ClientGone && latency >= gaveUpAfter
}

// PathPattern returns the start of a path, with a star for each segment that is no plain word. Paths come from strangers and may hold
// tokens, and verdicts go to terminals and webhooks.
func PathPattern(path string) string { return string(AppendPathPattern(nil, path)) }

// AppendPathPattern is PathPattern for a caller that must not allocate.
func AppendPathPattern(pattern []byte, path string) []byte {
	const maxSegments = 3
	path = strings.TrimPrefix(path, "/")
	for range maxSegments {
		segment, rest, hasMore := strings.Cut(path, "/")
		if !isPlainWord(segment) {
			segment = "*"
		}

		pattern = append(pattern, '/')
		pattern = append(pattern, segment...)
		if !hasMore {
			return pattern
		}
		path = rest
	}
	return append(pattern, "/*"...)
}

func isPlainWord(segment string) bool {
	const maxLength = 20
	isVersion := len(segment) == 2 && segment[0] == 'v' && '0' <= segment[1] && segment[1] <= '9'
	return isVersion || len(segment) <= maxLength && hasOnlyWordBytes(segment)
}

func hasOnlyWordBytes(segment string) bool {
	for _, c := range []byte(segment) {
		isLetter := 'a' <= c && c <= 'z'
		isPunctuation := c == '-' || c == '_' || c == '.'
		if !isLetter && !isPunctuation {
			return false
		}
	}
	return true
}
