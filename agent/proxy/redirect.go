package proxy

import (
	"net/http"
	"strings"
)

// redirect sends the client to the route's other host, with the path and query that it asked for.
func (x *exchange) redirect() {
	w, r, to := &x.response, x.in, x.to
	if to.RedirectTarget().Host == x.host { // a wildcard that redirects to one of its own hosts, which has no route
		http.Error(w, "no route for this host and path", http.StatusNotFound)
		return
	}
	location, skip := to.Redirect, 0
	if !strings.Contains(location, "://") {
		location = x.client.scheme() + "://" + location
	}
	if to.StripPath && to.Path != "/" {
		skip = len(to.Path)
	}
	http.Redirect(w, r, location+pathAndQuery(r, skip), http.StatusPermanentRedirect)
}

// pathAndQuery returns both as the client spelled them, without the first skip bytes of the decoded path. It begins with a slash, so
// that nothing of it can become part of a host before it.
func pathAndQuery(r *http.Request, skip int) string {
	rest := r.RequestURI
	if !strings.HasPrefix(rest, "/") { // a whole URL
		rest = r.URL.RequestURI()
	}
	for range skip {
		if rest[0] == '%' {
			rest = rest[2:]
		}
		rest = rest[1:]
	}
	return "/" + strings.TrimPrefix(rest, "/")
}
