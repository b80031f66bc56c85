package daemon

import (
	"net/http"
	"path"
	"regexp"

	"skein/manager/api/endpoint"
)

// dockersReadingPosts matches the routes of Docker's API that take a POST and change nothing.
var dockersReadingPosts = regexp.MustCompile(`^(/v[0-9.]+)?/(auth|containers/[^/]+/wait)$`)

// changesSomething reports whether a request may change the cluster or a node. A write that it does not know counts as a change.
func changesSomething(req *http.Request) bool {
	if req.Method == http.MethodGet || req.Method == http.MethodHead {
		return false
	}

	row, _ := endpoint.Find(req.Method, req.URL.Path)
	switch row {
	case nil:
		return !dockersReadingPosts.MatchString(req.URL.Path)
	case (*endpoint.Row)(endpoint.RollBackStack):
		return !req.URL.Query().Has("plan")
	case (*endpoint.Row)(endpoint.ReadBackup), (*endpoint.Row)(endpoint.ForwardPort):
		return false // They are audited for what they reveal.
	}
	return row.Audited() && path.Base(row.Path) != "plan"
}
