package route

import (
	"fmt"
	"net/netip"
	"strings"
)

// PageID stands in the mesh table where the route of the managers' web page would have its service. No service has such an id.
const PageID = "skein-page"

// PagePrefix is put before the path of a browser's request on its way to a manager, where it can so never be taken for a node's own.
const PagePrefix = "/skein-page"

// CheckPageHost wants a single name, in lower case.
func CheckPageHost(host string) error {
	if _, err := netip.ParseAddr(host); err == nil || strings.Contains(host, "*") || checkHost(host) != nil {
		return fmt.Errorf("invalid host %.100q of the page: want a name like skein.example.com, without scheme, port or path", host)
	}
	return nil
}
