package route

import (
	"errors"
	"slices"
	"strings"
)

func (r *Route) setRedirect(v string) error {
	if r.Redirect = ""; v == off {
		return nil
	}
	r.Redirect = strings.TrimSuffix(strings.TrimSpace(v), "/")
	if to := r.RedirectTarget(); to.Host == "" || strings.HasPrefix(to.Host, "*") {
		return errors.New("want [https://]HOST[:PORT][/PATH] such as shop.example.com, or off")
	}
	return nil
}

// RedirectTarget returns the host and path that the route redirects to; no host if it does not.
func (r Route) RedirectTarget() Route {
	address, secure := strings.CutPrefix(r.Redirect, "https://")
	if !secure {
		address = strings.TrimPrefix(address, "http://")
	}
	to := Route{Path: "/"}
	if to.setAddress(address) != nil {
		return Route{}
	}
	return to
}

// redirectsForEver reports whether the redirect of r leads to its own host, at once or through other routes for whole hosts.
func redirectsForEver(r Route, routes []Route) bool {
	next := r
	for range routes {
		if next.Redirect == "" {
			break
		}
		to := next.RedirectTarget()
		if to.Host == r.Host && (next.Same(r) || r.Path == "/") {
			return true
		}
		i := slices.IndexFunc(routes, to.Same)
		if i < 0 {
			break
		}
		next = routes[i]
	}
	return false
}
