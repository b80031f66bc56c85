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

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/setting"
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
)

// scriptTimeoutFactor times the default queue-timeout is how long scripts and styles wait. A page is broken if one of them is shed.
const scriptTimeoutFactor = 3

// IsLabel reports whether a label belongs to routes.
func IsLabel(key string) bool { return key == Label || strings.HasPrefix(key, Label+".") }

// BeginsMaintenance reports whether a label puts routes into maintenance. One that says "off" exempts them from that of a route above.
func BeginsMaintenance(key, value string) bool {
	if _, option := SplitLabel(key); !IsLabel(key) || option != "maintenance" {
		return false
	}

	isOn, _ := setting.RouteMaintenance.Parse(value)
	return isOn
}

// Of returns the routes of a stored service; none if its labels are wrong. Clients use LenientOf.
func Of(labels map[string]string) []Route {
	routes, _ := Parse(labels)
	return routes
}

// OfSpec is Of with a port in each route: its own, else the target of the only port that the service publishes, else 80.
// A redirect has none.
func OfSpec(spec *swarm.ServiceSpec) []Route { return withPorts(Of(spec.Labels), spec) }

// ForProxies is OfSpec with ScriptQueueTimeout and MaintenanceOff.
func ForProxies(spec *swarm.ServiceSpec) []Route {
	routes, _ := parseForProxies(spec.Labels, refuseUnknown)
	return withPorts(routes, spec)
}

// ForStatus is OfSpec with MaintenanceOff.
func ForStatus(spec *swarm.ServiceSpec) []Route {
	routes := ForProxies(spec)
	for i := range routes {
		routes[i].ScriptQueueTimeout = 0
	}
	return routes
}

func withPorts(routes []Route, spec *swarm.ServiceSpec) []Route {
	port := uint16(HTTPPort)
	if e := spec.EndpointSpec; e != nil && len(e.Ports) == 1 {
		port = uint16(e.Ports[0].TargetPort)
	}
	for i := range routes {
		routes[i].Port = cmp.Or(routes[i].Port, port)
		if routes[i].Redirect != "" {
			routes[i].Port = 0
		}
	}
	return routes
}

// Parse reads the routes in a service's labels: first those of the list, then the numbered ones. The error names the label.
func Parse(labels map[string]string) ([]Route, error) { return parse(labels, refuseUnknown) }

// parse leaves out ScriptQueueTimeout and MaintenanceOff. The digest of a version covers its parsed routes, and stored digests were made
// without them.
func parse(labels map[string]string, unknown unknownOptions) ([]Route, error) {
	routes, err := parseForProxies(labels, unknown)
	for i := range routes {
		routes[i].ScriptQueueTimeout = 0
		routes[i].MaintenanceOff = false
	}
	return routes, err
}

func parseForProxies(labels map[string]string, unknown unknownOptions) ([]Route, error) {
	var keys []string
	for key := range labels {
		if IsLabel(key) && key != Label && key != Label+".host" {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	if err := checkQueueOptions(keys); err != nil {
		return nil, err
	}
	if err := checkHeaderSpellings(keys); err != nil {
		return nil, err
	}

	common := Route{
		Path:    setting.RoutePath.DefaultValue(),
		HTTPS:   setting.RouteHTTPS.DefaultValue(),
		Timeout: setting.RouteTimeout.DefaultValue(),
		Hold:    setting.RouteHold.DefaultValue(),
		Retries: setting.RouteRetries.DefaultValue(),

		QueueTimeout:       setting.RouteQueueTimeout.DefaultValue(),
		ScriptQueueTimeout: scriptTimeoutFactor * setting.RouteQueueTimeout.DefaultValue(),
	}
	numbered := map[int][]string{}
	for _, key := range keys {
		if n, _ := SplitLabel(key); n >= 0 {
			numbered[n] = append(numbered[n], key)
		} else if err := common.set(key, labels[key], unknown); err != nil {
			return nil, err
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
			return nil, setting.BadValue(Label, address, err)
		}
		routes = append(routes, r)
	}
	for _, n := range slices.Sorted(maps.Keys(numbered)) {
		r := common
		for _, key := range numbered[n] {
			if err := r.set(key, labels[key], unknown); err != nil {
				return nil, err
			}
		}
		if r.Host == "" {
			return nil, missingHost(n, numbered[n])
		}
		routes = append(routes, r)
	}

	// The digest of a version covers its parsed routes, so a default must not show in those that were stored without it.
	for i := range routes {
		if routes[i].MaxConcurrency == 0 {
			routes[i].QueueTimeout = 0
			routes[i].ScriptQueueTimeout = 0
		}
	}

	if err := checkTogether(routes); err != nil {
		return nil, fmt.Errorf("label %s: %w", Label, err)
	}
	return routes, nil
}

// missingHost names an unknown option first, because that may be a misspelled "host".
func missingHost(number int, labels []string) error {
	for _, label := range labels {
		if _, known := setting.Find(setting.Service, label); !known {
			return unknownOption(label)
		}
	}
	return setting.Errorf(labels[0], "the route has no host: add %s", Key(number, "host"))
}

func unknownOption(label string) error {
	return setting.Errorf(label, "%s", setting.Explain(setting.Service, label))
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

// checkQueueOptions refuses a queue-timeout that no route could use.
func checkQueueOptions(keys []string) error {
	find := func(wanted string) int {
		return slices.IndexFunc(keys, func(key string) bool {
			_, option := SplitLabel(key)
			return option == wanted
		})
	}

	if i := find("queue-timeout"); i >= 0 && find("max-concurrency") < 0 {
		return setting.Errorf(keys[i], "requests wait in a queue only with max-concurrency: set that too")
	}
	return nil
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
	if err := checkServiceHeaderBytes(routes); err != nil {
		return err
	}
	return checkAnyHost(routes)
}

func (r *Route) set(label, value string, unknown unknownOptions) error {
	option, known := setting.Find(setting.Service, label)
	if !known && unknown == skipUnknown {
		return nil
	}
	if !known {
		return unknownOption(label)
	}

	if err := r.setOption(option, value); err != nil {
		return setting.BadValue(label, value, err)
	}
	return nil
}

func (r *Route) setOption(option setting.Match, v string) (err error) {
	switch option.Setting {
	case setting.RouteHost.Setting:
		return r.setAddress(v)
	case setting.RoutePath.Setting:
		return r.setPath(v)
	case setting.RouteAsk.Setting:
		return r.setAsk(v)
	case setting.RoutePort.Setting:
		return r.setPort(v)
	case setting.RouteRedirect.Setting:
		return r.setRedirect(v)
	case setting.RoutePassword.Setting:
		return r.setPassword(v)
	case setting.RouteAllow.Setting:
		return r.setAllow(v)
	case setting.RouteResponseHeader.Setting:
		return r.setResponseHeader(option.Item, v)
	case setting.RouteProtocol.Setting:
		r.H2C = v == "h2c"
		_, err = setting.RouteProtocol.Parse(v)
	case setting.RouteHTTPS.Setting:
		r.HTTPS, err = setting.RouteHTTPS.Parse(v)
	case setting.RouteStripPath.Setting:
		r.StripPath, err = setting.RouteStripPath.Parse(v)
	case setting.RouteSticky.Setting:
		r.Sticky, err = setting.RouteSticky.Parse(v)
	case setting.RouteCompress.Setting:
		r.Compress, err = setting.RouteCompress.Parse(v)
	case setting.RouteLog.Setting:
		r.Log, err = setting.RouteLog.Parse(v)
	case setting.RouteMaintenance.Setting:
		r.Maintenance, err = setting.RouteMaintenance.Parse(v)
		r.MaintenanceOff = !r.Maintenance
	case setting.RouteMaintenancePage.Setting:
		r.MaintenancePage, err = setting.RouteMaintenancePage.Parse(v)
	case setting.RouteTimeout.Setting:
		r.Timeout, err = setting.RouteTimeout.Parse(v)
	case setting.RouteHold.Setting:
		r.Hold, err = setting.RouteHold.Parse(v)
	case setting.RouteMaxBody.Setting:
		r.MaxBody, err = setting.RouteMaxBody.Parse(v)
	case setting.RouteMaxConcurrency.Setting:
		r.MaxConcurrency, err = setting.RouteMaxConcurrency.Parse(v)
	case setting.RouteQueueTimeout.Setting:
		r.QueueTimeout, err = setting.RouteQueueTimeout.Parse(v)
		r.ScriptQueueTimeout = 0 // an explicit timeout holds for all requests
	case setting.RouteBufferUploads.Setting:
		r.BufferUploads, err = setting.RouteBufferUploads.Parse(v)
		r.StreamUploads = !r.BufferUploads
	case setting.RouteRetries.Setting:
		r.Retries, err = setting.RouteRetries.Parse(v)
	case setting.RouteProxies.Setting:
		r.TrustedProxies, err = parsePrefixes(v, maxProxies)
	case setting.RouteIdentityHeaders.Setting:
		r.IdentityHeaders, err = parseIdentityHeaders(v)
	default:
		return errors.New("this option is declared, but not implemented")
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
	port, err := setting.RoutePort.Parse(v)
	r.Port = uint16(port)
	return err
}

func (r *Route) setPath(v string) error {
	r.Path = path.Clean(v)
	odd := func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`?#%*\;,"`, c) }
	if !strings.HasPrefix(v, "/") || len(v) > maxPath || (v != r.Path && v != r.Path+"/") || strings.ContainsFunc(v, odd) {
		return fmt.Errorf("want a plain path like /api of at most %d bytes; it covers everything below it", maxPath)
	}
	return nil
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

// IsRouted reports whether a route leads to the tasks of a service.
func IsRouted(spec *swarm.ServiceSpec) bool {
	return slices.ContainsFunc(OfSpec(spec), func(r Route) bool { return r.Redirect == "" })
}
