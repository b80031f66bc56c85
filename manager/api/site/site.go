// Package site has what managers, nodes and clients agree on about where nodes are: sites, public addresses, and the labels of encryption.
package site

import (
	"errors"
	"net/netip"
	"strings"
	"time"

	"skein/manager/api/setting"
)

const (
	// Label names the site of a node.
	Label = "skein.site"
	// LabelEncryption of the cluster is on or off.
	LabelEncryption = "skein.encryption"
	// LabelPlain of the cluster lists the sites whose nodes may talk to each other in plain.
	LabelPlain = "skein.encryption.plain-sites"
)

// List reads the value of LabelPlain.
func List(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
}

// CheckList refuses a value of LabelPlain that does not name sites.
func CheckList(value string) error {
	sites := List(value)
	if len(sites) == 0 {
		return errors.New("want names of sites, with commas")
	}
	for _, name := range sites {
		if _, err := setting.Site.Parse(name); err != nil {
			return err
		}
	}
	return nil
}

var (
	carriers   = netip.MustParsePrefix("100.64.0.0/10") // also Tailscale's
	benchmarks = netip.MustParsePrefix("198.18.0.0/15")
)

// Public reports whether packets to an address may cross the internet.
func Public(a netip.Addr) bool {
	a = a.Unmap()
	return a.IsGlobalUnicast() && !a.IsPrivate() && !carriers.Contains(a) && !benchmarks.Contains(a)
}

// PublicText is Public for an address as records have it.
func PublicText(text string) bool {
	a, _ := netip.ParseAddr(text) // what is none is not public
	return Public(a)
}

// Near is the round trip below which a node needs no patience.
const Near = 10 * time.Millisecond

// Patience is how much longer than a near node one with that round trip may be silent: enough for TCP to lose one more packet in a row.
func Patience(delay time.Duration) time.Duration { return min(50*delay, 15*time.Second) }
