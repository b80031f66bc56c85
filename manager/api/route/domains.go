package route

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// AnyHost is the host of the route that gets all hosts that no other route has, such as customers' own domains.
const AnyHost = "*"

// MaxReportedDomains bounds Report.Domains and Report.Visited.
const MaxReportedDomains = 100

// ACMEPrefix begins the names of ordered certificates in CertificateCollection. The host follows.
const ACMEPrefix = "acme/"

// ErrDomainRefused is the app's answer that it does not want a domain.
var ErrDomainRefused = errors.New("the app does not want the domain")

// IsDomain reports whether a name that a stranger chose is one for which a CA could issue a certificate.
func IsDomain(name string) bool {
	dot := strings.LastIndexByte(name, '.')
	return dot > 0 && name[0] != '*' && checkHost(name) == nil && strings.Trim(name[dot+1:], "0123456789") != ""
}

// IsWildcard reports whether a name is like *.example.com.
func IsWildcard(name string) bool {
	parent, ok := strings.CutPrefix(name, "*.")
	return ok && !strings.HasPrefix(parent, "*") && checkHost(name) == nil
}

// Asks reports whether the route gets certificates for the domains that its app agrees to.
func (r Route) Asks() bool { return r.Host == AnyHost && r.Ask != "" && r.HTTPS != HTTPSOff }

func (r *Route) setAsk(v string) error {
	r.Ask = v
	if new(Route).setPath(v) != nil {
		return fmt.Errorf("want a plain path like /domains/check of at most %d bytes", maxPath)
	}
	return nil
}

// checkAnyHost checks the routes of a service.
func checkAnyHost(routes []Route) error {
	for _, r := range routes {
		switch {
		case r.Host != AnyHost:
			if r.Ask != "" && !slices.ContainsFunc(routes, func(o Route) bool { return o.Host == AnyHost && o.Ask == r.Ask }) {
				return fmt.Errorf("route %s: the option ask is for the host * only", r)
			}
		case r.Path != "/":
			return fmt.Errorf("route %s: the host * takes no path", r)
		case r.Ask == "" && r.HTTPS != HTTPSOff:
			return errors.New("route *: add the option ask=/PATH, where the app says which domains get a certificate, or https=off")
		}
	}
	return nil
}
