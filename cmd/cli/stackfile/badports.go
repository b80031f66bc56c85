package stackfile

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"
)

// locateBadPort returns the place of the entry of ports that has caused a loader's error. The loaders pass on the error of their parser
// of ports without a key, so the same parser must find the entry again.
func locateBadPort(files []File, loadErr error) (_ Note, found bool) {
	for _, f := range files {
		services := members(members(f.root)["services"])
		for _, service := range slices.Sorted(maps.Keys(services)) {
			for i, entry := range members(services[service])["ports"].Content {
				_, err := types.ParsePortConfig(entry.Value)
				if entry.Kind != yaml.ScalarNode || err == nil || !strings.HasSuffix(loadErr.Error(), err.Error()) {
					continue
				}

				text := err.Error() + `: want [[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL] with ports up to 65535, as in "8080:80"`
				return At([]File{f}, text, "services", service, "ports", strconv.Itoa(i)), true
			}
		}
	}
	return Note{}, false
}
