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

// isIPAddress accepts an address with or without a port.
func isIPAddress(text string) bool {
	if _, err := netip.ParseAddr(text); err == nil {
		return true
	}
	_, err := netip.ParseAddrPort(text)
	return err == nil
}
