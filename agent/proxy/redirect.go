package proxy

import (
	"net/http"
	"net/url"
	"strings"
)

// redirect sends the client to the route's other host, with the path and query that it asked for.
func (x *exchange) redirect() {
	w, r, to := &x.response, x.in, x.to
	if to.RedirectTarget().Host == x.host { // a wildcard that redirects to one of its own hosts, which has no route
		http.Error(w, "no route for this host and path", http.StatusNotFound)
		return
	}
	location := to.Redirect
	if !strings.Contains(location, "://") {
		location = x.client.scheme() + "://" + location
	}
	http.Redirect(w, r, location+pathAndQuery(r.URL, to.stripped()), http.StatusPermanentRedirect)
}

// pathAndQuery returns both as the client spelled them, without a prefix of the path. It begins with a slash, so that nothing of it can
// become part of a host before it.
func pathAndQuery(u *url.URL, prefix string) string {
	if u.RawQuery == "" && !u.ForceQuery {
		return rawPath(u, prefix)
	}
	return rawPath(u, prefix) + "?" + u.RawQuery
}
