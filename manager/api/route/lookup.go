package route

import (
	"cmp"
	"net/url"
	"strings"
)

// Lookup returns the route that gets the requests for HOST[/PATH] or a URL, as a user has typed it. Of equal routes it takes the first.
func Lookup(routes []Status, address string) (found Status, ok bool) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return Status{}, false
	}

	name := strings.ToLower(u.Hostname())
	hosts := []string{name}
	if IsDomain(name) {
		hosts = append(hosts, Wildcard(name), AnyHost)
	}

	for _, host := range hosts {
		for _, r := range routes {
			matches := r.Host == host && r.Covers(cmp.Or(u.Path, "/"))
			if matches && (!ok || len(r.Path) > len(found.Path)) {
				found = r
				ok = true
			}
		}
		if ok {
			break
		}
	}
	return found, ok
}
