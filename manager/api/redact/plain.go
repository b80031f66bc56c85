package redact

import (
	"net/netip"
	"regexp"
	"slices"
	"sync"
)

// plainKind is a kind of value that a message or a log may show, although it comes from outside the Compose file.
type plainKind struct {
	name    string
	matches func(variable, value string) bool
}

// plainKinds define a plain word. Hiding these would ruin a diagnosis: "role (hidden) is missing".
var plainKinds = sync.OnceValue(func() []plainKind {
	// Generated keys mix cases and digits, or are longer.
	letters := regexp.MustCompile(`^(?:[A-Za-z][a-z]{0,11}|[A-Z]{1,12})$`)
	number := regexp.MustCompile(`^-?\d{1,10}(?:\.\d{1,3})?$`)
	nameOfHost := regexp.MustCompile(`(?i)(?:^|_)(?:host|hostname|domain)$`)
	host := regexp.MustCompile(`^[\w-]+(?:\.[\w-]+)*(?::\d{1,5})?$`)

	return []plainKind{
		{"a word or a boolean", func(_, value string) bool { return letters.MatchString(value) }},
		{"a number", func(_, value string) bool { return number.MatchString(value) }},
		{"an IP address", func(_, value string) bool { return isIPAddress(value) }},
		{"a host", func(variable, value string) bool { return nameOfHost.MatchString(variable) && host.MatchString(value) }},
	}
})

// isPlainWord reports whether free text may show the value of a variable.
func isPlainWord(variable, value string) bool {
	isOfKind := func(kind plainKind) bool { return kind.matches(variable, value) }
	return slices.ContainsFunc(plainKinds(), isOfKind) && !isHiddenWhole(variable, value)
}

// AddFeeder notes that the files put a variable into a key of some environment.
func (v *Values) AddFeeder(key, variable string) {
	if v.feeders == nil {
		v.feeders = map[string]map[string]bool{}
	}
	if v.feeders[key] == nil {
		v.feeders[key] = map[string]bool{}
	}
	v.feeders[key][variable] = true
}

// AddCredential notes that a variable is one by its place, as in a secret or a URL. No diff shows it, however plain it looks.
func (v *Values) AddCredential(variable string) {
	if v.credentials == nil {
		v.credentials = map[string]bool{}
	}
	v.credentials[variable] = true
}

// isPlainAt is isPlainWord for a key of an environment. CODE: ${DB_PASSWORD} has a password, although the key does not say so.
func (v *Values) isPlainAt(key, value string) bool {
	for variable := range v.feeders[key] {
		if v.credentials[variable] || isHiddenWhole(variable, value) {
			return false
		}
	}
	return !v.credentials[key] && isPlainWord(key, value)
}

// isIPAddress accepts an address with or without a port.
func isIPAddress(text string) bool {
	if _, err := netip.ParseAddr(text); err == nil {
		return true
	}
	_, err := netip.ParseAddrPort(text)
	return err == nil
}
