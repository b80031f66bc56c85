package route

import (
	"fmt"
	"net/netip"
	"net/textproto"
	"slices"
	"strings"
)

// LabelProxies is the label of the cluster that names the load balancers in front of all routes.
const LabelProxies = Label + ".trusted-proxies"

// ParseProxies reads its value.
func ParseProxies(v string) ([]netip.Prefix, error) { return parsePrefixes(v, maxNetworks) }

// ownHeaders describe the request or its connection, not a user.
var ownHeaders = []string{
	"Connection", "Content-Length", "Expect", "Forwarded", "Host", "Keep-Alive", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
	"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Port", "X-Forwarded-Prefix", "X-Forwarded-Proto", "X-Real-Ip",
}

func parseIdentityHeaders(v string) (names []string, err error) {
	if v == off {
		return nil, nil
	}
	for _, name := range items(v) {
		switch folded := FoldHeader(name); {
		case len(names) == maxHeaders || len(name) > 64 || strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789-_") != "":
			return nil, fmt.Errorf("want at most %d names of headers such as Remote-User, or off", maxHeaders)
		case slices.Contains(ownHeaders, folded):
			return nil, fmt.Errorf("%s is set by the node, and names no user: leave it out", folded)
		}
		names = append(names, textproto.CanonicalMIMEHeaderKey(name))
	}
	return names, nil
}

// FoldHeader returns one spelling for all names of a header that CGI and its heirs cannot tell apart: they read a hyphen, an underscore
// and often other punctuation alike.
func FoldHeader(name string) string {
	return textproto.CanonicalMIMEHeaderKey(strings.Map(func(c rune) rune {
		if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' {
			return c
		}
		return '-'
	}, name))
}
