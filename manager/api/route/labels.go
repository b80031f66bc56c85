package route

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/swarm"
)

// Label lists addresses (HOST[:PORT][/PATH]) with commas. Label.N is one address, Label.N.OPTION an option of that route, and
// Label.OPTION one of all routes of the service.
const Label = "skein.routes"

// Limits of a service. Its routes are one record of a table that every node holds.
const (
	MaxRoutes    = 100
	maxPath      = 256
	maxPageBytes = 64 << 10 // of all routes together
	maxProxies   = 32
	maxNetworks  = 64 // of allow, and of the cluster's trusted proxies
	maxUsers     = 32
	maxHeaders   = 16
	maxRetries   = 10
)

const options = "host, path, port, https, protocol, strip-path, sticky, compress, max-body, timeout, hold, retries, trusted-proxies, identity-headers, " +
	"redirect, password, allow, ask, log, maintenance or maintenance-page"

// gateOptions are unknown below api.LevelGates.
var gateOptions = []string{"identity-headers", "redirect", "password", "allow", "compress"}

// NeedsGates reports whether a label of a service needs api.LevelGates.
func NeedsGates(key string) bool {
	_, option := SplitLabel(key)
	return IsLabel(key) && slices.Contains(gateOptions, option)
}

// IsLabel reports whether a label belongs to routes.
func IsLabel(key string) bool { return key == Label || strings.HasPrefix(key, Label+".") }

// Of returns the routes of a stored service; none if its labels are wrong.
func Of(labels map[string]string) []Route {
	routes, _ := Parse(labels)
	return routes
}

// OfSpec is Of with a port in each route: its own, else the target of the only port that the service publishes, else 80.
// A redirect has none.
func OfSpec(spec *swarm.ServiceSpec) []Route {
	port := uint16(HTTPPort)
	if e := spec.EndpointSpec; e != nil && len(e.Ports) == 1 {
		port = uint16(e.Ports[0].TargetPort)
	}
	routes := Of(spec.Labels)
	for i := range routes {
		routes[i].Port = cmp.Or(routes[i].Port, port)
		if routes[i].Redirect != "" {
			routes[i].Port = 0
		}
	}
	return routes
}

// Parse reads the routes in a service's labels: first those of the list, then the numbered ones. The error names the label.
func Parse(labels map[string]string) ([]Route, error) {
	var keys []string
	for key := range labels {
		if IsLabel(key) && key != Label && key != Label+".host" {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	common := Route{Path: "/", HTTPS: HTTPSAuto, Timeout: time.Minute, Hold: 30 * time.Second, Retries: 2}
	numbered := map[int][]string{}
	for _, key := range keys {
		if n, option := SplitLabel(key); n >= 0 {
			numbered[n] = append(numbered[n], key)
		} else if err := common.set(option, labels[key]); err != nil {
			return nil, labelError(labels, key, err)
		}
	}
	list := strings.FieldsFunc(labels[Label]+","+labels[Label+".host"], func(r rune) bool { return r == ',' })
	if n := len(list) + len(numbered); n > MaxRoutes {
		return nil, fmt.Errorf("label %s: %d routes, a service may have %d", Label, n, MaxRoutes)
	}
	var routes []Route
	for _, address := range list {
		r := common
		if err := r.setAddress(address); err != nil {
			return nil, fmt.Errorf("label %s=%.100q: %w", Label, address, err)
		}
		routes = append(routes, r)
	}
	for _, n := range slices.Sorted(maps.Keys(numbered)) {
		r := common
		for _, key := range numbered[n] {
			_, option := SplitLabel(key)
			if err := r.set(option, labels[key]); err != nil {
				return nil, labelError(labels, key, err)
			}
		}
		if r.Host == "" {
			return nil, fmt.Errorf("label %s: the route has no host: add %s.%d.host", numbered[n][0], Label, n)
		}
		routes = append(routes, r)
	}
	if err := checkTogether(routes); err != nil {
		return nil, fmt.Errorf("label %s: %w", Label, err)
	}
	return routes, nil
}

// SplitLabel returns the number of the route that a label below Label is of, -1 if it is of all, and its option.
func SplitLabel(key string) (number int, option string) {
	rest := strings.TrimPrefix(key, Label+".")
	first, option, dotted := strings.Cut(rest, ".")
	n, err := strconv.ParseUint(first, 10, 16)
	switch {
	case err != nil:
		return -1, rest
	case !dotted:
		return int(n), "host"
	}
	return int(n), option
}

func labelError(labels map[string]string, key string, err error) error {
	if _, option := SplitLabel(key); strings.HasPrefix(option, "pass") { // it may be the password itself, or the option misspelt
		return fmt.Errorf("label %s: %w", strings.Trim(fmt.Sprintf("%.100q", key), `"`), err)
	}
	return fmt.Errorf("label %s=%.100q: %w", strings.Trim(fmt.Sprintf("%.100q", key), `"`), labels[key], err)
}

func checkTogether(routes []Route) error {
	pages := 0
	for i, r := range routes {
		if slices.ContainsFunc(routes[:i], r.Same) {
			return fmt.Errorf("route %s is given twice", r)
		}
		if len(r.IdentityHeaders) > 0 && len(r.TrustedProxies) == 0 {
			return fmt.Errorf("route %s has identity-headers, but nobody who may send them: name the login proxy in its trusted-proxies", r)
		}
		if redirectsForEver(r, routes) {
			return fmt.Errorf("the redirect of route %s leads back to its host: name a host that is served", r)
		}
		pages += len(r.MaintenancePage)
	}
	if pages > maxPageBytes {
		return fmt.Errorf("the maintenance pages of all routes have %d bytes, the limit is %d", pages, maxPageBytes)
	}
	return checkAnyHost(routes)
}

func (r *Route) set(option, v string) (err error) {
	switch option {
	case "host":
		return r.setAddress(v)
	case "path":
		return r.setPath(v)
	case "ask":
		return r.setAsk(v)
	case "port":
		return r.setPort(v)
	case "https":
		r.HTTPS = v
		return oneOf(v, HTTPSAuto, HTTPSAlways, HTTPSOptional, HTTPSOff)
	case "protocol":
		r.H2C = v == "h2c"
		return oneOf(v, "http", "h2c")
	case "strip-path":
		r.StripPath, err = parseSwitch(v)
	case "sticky":
		r.Sticky, err = parseSwitch(v)
	case "compress":
		r.Compress, err = parseSwitch(v)
	case "log":
		r.Log, err = parseSwitch(v)
	case "maintenance":
		r.Maintenance, err = parseSwitch(v)
	case "maintenance-page":
		r.MaintenancePage = v
	case "timeout":
		r.Timeout, err = parseDuration(v)
	case "hold":
		r.Hold, err = parseDuration(v)
	case "trusted-proxies":
		r.TrustedProxies, err = parsePrefixes(v, maxProxies)
	case "identity-headers":
		r.IdentityHeaders, err = parseIdentityHeaders(v)
	case "redirect":
		return r.setRedirect(v)
	case "password":
		return r.setPassword(v)
	case "allow":
		return r.setAllow(v)
	case "max-body":
		if r.MaxBody, err = units.RAMInBytes(v); err != nil || r.MaxBody < 0 {
			return errors.New("want a size such as 10M, or 0 for no limit")
		}
	case "retries":
		if r.Retries, err = strconv.Atoi(v); err != nil || r.Retries < 0 || r.Retries > maxRetries {
			return fmt.Errorf("want a number from 0 to %d", maxRetries)
		}
	default:
		return errors.New("unknown option: use " + options)
	}
	return err
}

func (r *Route) setAddress(address string) error {
	if strings.Contains(address, "://") {
		return errors.New("want HOST[:PORT][/PATH] without a scheme; the option https chooses it")
	}
	host, rest, hasPath := strings.Cut(strings.TrimSpace(address), "/")
	host, port, hasPort := strings.Cut(host, ":")
	r.Host = strings.ToLower(strings.TrimSuffix(host, "."))
	err := checkHost(r.Host)
	if err == nil && hasPort {
		err = r.setPort(port)
	}
	if err == nil && hasPath {
		err = r.setPath("/" + rest)
	}
	return err
}

func checkHost(host string) error {
	if host == AnyHost {
		return nil
	}
	for label := range strings.SplitSeq(strings.TrimPrefix(host, "*."), ".") {
		if len(host) > 253 || label == "" || len(label) > 63 || strings.Trim(label, "-") != label ||
			strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
			return fmt.Errorf("%.100q is no host name: want one like shop.example.com or *.example.com, international names as xn--", host)
		}
	}
	return nil
}

func (r *Route) setPort(v string) error {
	n, err := strconv.ParseUint(v, 10, 16)
	if err != nil || n == 0 {
		return errors.New("want the port of the container, from 1 to 65535")
	}
	r.Port = uint16(n)
	return nil
}

func (r *Route) setPath(v string) error {
	r.Path = path.Clean(v)
	odd := func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`?#%*\;,"`, c) }
	if !strings.HasPrefix(v, "/") || len(v) > maxPath || (v != r.Path && v != r.Path+"/") || strings.ContainsFunc(v, odd) {
		return fmt.Errorf("want a plain path like /api of at most %d bytes; it covers everything below it", maxPath)
	}
	return nil
}

func oneOf(v string, allowed ...string) error {
	if !slices.Contains(allowed, v) {
		return errors.New("want one of " + strings.Join(allowed, ", "))
	}
	return nil
}

func parseSwitch(v string) (bool, error) {
	return v == "on" || v == "true", oneOf(v, "on", "off", "true", "false")
}

func parseDuration(v string) (time.Duration, error) {
	d, err := time.ParseDuration(v)
	if err != nil || d < 0 {
		return 0, errors.New("want a duration such as 30s")
	}
	return d, nil
}

// items splits a list at commas, spaces and line ends.
func items(v string) []string { return strings.Fields(strings.ReplaceAll(v, ",", " ")) }

func parsePrefixes(v string, most int) (list []netip.Prefix, err error) {
	for _, text := range items(v) {
		p, _ := netip.ParsePrefix(text)
		if a, err := netip.ParseAddr(text); err == nil {
			p = netip.PrefixFrom(a, a.BitLen())
		}
		if !p.IsValid() || len(list) == most {
			return nil, fmt.Errorf("want at most %d addresses or networks like 192.0.2.0/24", most)
		}
		list = append(list, p)
	}
	return list, nil
}
