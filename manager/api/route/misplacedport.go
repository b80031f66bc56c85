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

		pathWithoutPort, found := written.takePortFromPath()
		if !found {
			continue
		}
		return fmt.Errorf("route %s has its port after its path: write %s:%d%s. If the path really is %s, give it in the route's option path",
			written, written.Host, written.Port, pathWithoutPort, written.Path)
	}
	return nil
}

// takePortFromPath sets the port from the first segment of the path that ends in one, and returns the path without it.
func (r *Route) takePortFromPath() (path string, found bool) {
	segments := strings.Split(r.Path, "/")
	for i, segment := range segments {
		name, port, ok := strings.CutLast(segment, ":")
		if !ok || r.setPort(port) != nil {
			continue
		}

		segments[i] = name
		if segments[i] == "" {
			segments = slices.Delete(segments, i, i+1)
		}
		return strings.Join(segments, "/"), true
	}
	return "", false
}
