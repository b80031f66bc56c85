// Package stackvolume keeps users with the role deploy to the volumes of their stack. Managers know a volume's name, and only its node
// knows who made it and what it mounts: so managers say what to check, and the node checks.
package stackvolume

import "skein/manager/api"

// Label, among the volume labels of a mount, names the stack that the volume must belong to. It stays on a volume that the mount creates.
const Label = "skein.volume.stack"

// Condition is what a node checks before it lets a user into a container: the volumes at Targets belong to Stack.
type Condition struct {
	Stack   string
	Targets []string
}

// ReachesHost reports whether options of the local driver can mount a path or device of the host.
func ReachesHost(options map[string]string) bool {
	return len(options) > 1 || len(options) == 1 && options[api.VolumeSize] == ""
}
