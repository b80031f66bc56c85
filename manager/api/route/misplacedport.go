package route

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// RefuseMisplacedPorts returns an error for an address like HOST/PATH:PORT, whose port would count as a part of its path. Stored labels
// may have such an address, so parsing accepts it, and a route of the former labels passes.
func RefuseMisplacedPorts(labels, former map[string]string) error {
	had := Of(former)
	numbered := Number(labels)

	for _, key := range slices.Sorted(maps.Keys(numbered)) {
		number, option := SplitLabel(key)
		if !IsLabel(key) || option != "host" || numbered[Key(number, "path")] != "" {
			continue
		}

		var written Route
		if written.setAddress(numbered[key]) != nil || slices.ContainsFunc(had, written.Same) {
			continue
		}

		colon := strings.LastIndex(written.Path, ":")
		if colon < 0 || written.setPort(written.Path[colon+1:]) != nil {
			continue
		}
		return fmt.Errorf("route %s has its port after its path: write %s:%d%s. If the path really is %s, give it in the route's option path",
			written, written.Host, written.Port, strings.TrimSuffix(written.Path[:colon], "/"), written.Path)
	}
	return nil
}
