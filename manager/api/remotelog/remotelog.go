// Package remotelog checks the options of the log drivers that send lines to a collector. Managers and nodes share it, so that no service
// is accepted whose tasks every node would refuse.
package remotelog

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Names of the drivers.
const (
	Fluentd  = "fluentd"
	GELF     = "gelf"
	Journald = "journald"
	Syslog   = "syslog"
)

// Drivers lists them.
func Drivers() []string { return []string{Fluentd, GELF, Journald, Syslog} }

// Is reports whether the driver sends to a collector.
func Is(driver string) bool { return slices.Contains(Drivers(), driver) }

// Split checks the options that are the driver's own. It returns the others for the caller to check: those of the cache, named as driver
// local names them, and those that add details to lines, as json-file has them.
func Split(driver string, opts map[string]string) (cache, details map[string]string, err error) {
	cache, details = map[string]string{}, map[string]string{}
	for _, k := range slices.Sorted(maps.Keys(opts)) {
		switch k {
		case "cache-max-size", "cache-max-file", "cache-compress", "mode", "max-buffer-size":
			cache[strings.TrimPrefix(k, "cache-")] = opts[k]
		case "labels", "labels-regex", "env", "env-regex", "tag":
			details[k] = opts[k]
		case driver + "-buffer-limit":
			return nil, nil, fmt.Errorf("log opt '%s' is not supported: unsent lines wait in the cache on disk: set cache-max-size", k)
		default:
			want, ok := checkOption(k, opts[k])
			if want == "" || k != "cache-disabled" && !strings.HasPrefix(k, driver+"-") {
				return nil, nil, fmt.Errorf("unknown log opt '%.100s' for %s log driver", k, driver)
			}
			if !ok {
				return nil, nil, fmt.Errorf("invalid log option %s=%.100q: want %s", k, opts[k], want)
			}
		}
	}
	a, err := ParseAddress(driver, opts)
	if err != nil {
		return nil, nil, err
	}
	for k := range opts {
		if strings.HasPrefix(k, "gelf-compression-") && a.Network != "udp" || strings.HasPrefix(k, "gelf-tcp-") && a.Network != "tcp" || strings.HasPrefix(k, "syslog-tls-") && !a.TLS {
			return nil, nil, fmt.Errorf("log opt '%s' does not apply to the protocol of %s-address: remove it", k, driver)
		}
	}
	return cache, details, nil
}

// checkOption returns what the option's value should be, empty for an unknown option, and whether it is that.
func checkOption(k, v string) (want string, ok bool) {
	oneOf := func(values ...string) (string, bool) {
		return "one of " + strings.Join(values, ", "), slices.Contains(values, v)
	}
	switch k {
	case "syslog-address", "gelf-address", "fluentd-address":
		return "an address", true // see ParseAddress
	case "cache-disabled", "syslog-tls-skip-verify", "fluentd-async", "fluentd-request-ack", "fluentd-sub-second-precision":
		_, err := strconv.ParseBool(v)
		return "true or false", err == nil
	case "syslog-tls-ca-cert", "syslog-tls-cert", "syslog-tls-key":
		return "an absolute path", path.IsAbs(v)
	case "syslog-facility":
		return "a facility such as daemon or local0, or 0 to 23", Facility(v) >= 0
	case "syslog-format":
		return oneOf("rfc3164", "rfc5424", "rfc5424micro")
	case "gelf-compression-type":
		return oneOf("gzip", "zlib", "none")
	case "gelf-compression-level":
		n, err := strconv.Atoi(v)
		return "-1 to 9", err == nil && n >= -1 && n <= 9
	case "gelf-tcp-max-reconnect", "gelf-tcp-reconnect-delay", "fluentd-max-retries":
		_, err := strconv.ParseUint(v, 10, 32)
		return "a whole number, not negative", err == nil
	case "fluentd-retry-wait", "fluentd-write-timeout", "fluentd-read-timeout", "fluentd-async-reconnect-interval":
		d, err := time.ParseDuration(v)
		return "a duration such as 1s", err == nil && d >= 0
	}
	return "", false
}

// Facility returns the number of a syslog facility, -1 if there is none of that name. The default is daemon.
func Facility(name string) int {
	if n, err := strconv.Atoi(name); err == nil && n >= 0 && n <= 23 {
		return n
	}
	return slices.Index([]string{"kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp",
		16: "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"}, cmp.Or(name, "daemon"))
}

// Address is where a collector listens, as net.Dial takes it. The zero value is the node's own syslog or journal.
type Address struct {
	Network, Addr string
	TLS           bool
}

// ParseAddress reads the option DRIVER-address.
func ParseAddress(driver string, opts map[string]string) (Address, error) {
	text := opts[driver+"-address"]
	var schemes []string
	var port string
	switch {
	case driver == GELF && text == "":
		return Address{}, fmt.Errorf("gelf-address is a required parameter")
	case driver == GELF:
		schemes = []string{"udp", "tcp"}
	case driver == Fluentd:
		schemes, port = []string{"tcp", "tls", "unix"}, "24224"
		if !strings.Contains(text, "://") {
			text = "tcp://" + text
		}
	case text == "":
		return Address{}, nil
	default:
		schemes, port = []string{"udp", "tcp", "tcp+tls", "unix", "unixgram"}, "514"
	}
	bad := fmt.Errorf("invalid log option %s-address=%.100q: want PROTOCOL://HOST:PORT or a socket's path, with one of %s", driver, text, strings.Join(schemes, ", "))
	u, err := url.Parse(text)
	if err != nil || !slices.Contains(schemes, u.Scheme) {
		return Address{}, bad
	}
	if strings.HasPrefix(u.Scheme, "unix") {
		if u.Host != "" || !path.IsAbs(u.Path) {
			return Address{}, bad
		}
		return Address{Network: u.Scheme, Addr: u.Path}, nil
	}
	port = cmp.Or(u.Port(), port)
	if _, err := strconv.ParseUint(port, 10, 16); err != nil || strings.Trim(u.Path, "/") != "" {
		return Address{}, bad
	}
	a := Address{Network: u.Scheme, Addr: net.JoinHostPort(cmp.Or(u.Hostname(), "127.0.0.1"), port)}
	if strings.HasSuffix(u.Scheme, "tls") {
		a.Network, a.TLS = "tcp", true
	}
	return a, nil
}
