package stack

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"skein/cmd/cli/stackfile"
)

// splitVolumes lists the local volumes that several services share under docker compose, and that may become one per node here. Where all
// those services have constraints, the user has seen to it. The managers see to those of the reader "compose".
func (s *Stack) splitVolumes() (notes []stackfile.Note) {
	users := map[string][]string{}
	for key, spec := range sorted(s.Services) {
		if spec.Labels[readerLabel] == readerCompose {
			continue
		}
		for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
			driver := orZero(orZero(m.VolumeOptions).DriverConfig)
			if m.Type == mount.TypeVolume && m.Source != "" && (driver.Name == "" || driver.Name == "local") && len(driver.Options) == 0 && spec.Mode.Global == nil {
				users[m.Source] = append(users[m.Source], key)
			}
		}
	}
	anywhere := func(key string) bool {
		return !slices.ContainsFunc(orZero(s.Services[key].TaskTemplate.Placement).Constraints, func(c string) bool { return !strings.HasPrefix(c, "node.platform.") })
	}
	for volume, keys := range users {
		if keys = slices.Compact(keys); len(keys) > 1 && slices.ContainsFunc(keys, anywhere) {
			text := fmt.Sprintf("warning: each node has its own volume %s: to share it among %s, constrain them to one node or use NFS", volume, strings.Join(keys, ", "))
			notes = append(notes, stackfile.At(s.files, text, "services", keys[0], "volumes"))
		}
	}
	return notes
}
