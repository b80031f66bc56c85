package api

import (
	"maps"
	"slices"

	"github.com/docker/go-units"

	"skein/runtime/errkind"
)

// The options of Docker's local volume driver: what mount(8) is given for a volume whose data is elsewhere.
const (
	VolumeType   = "type"   // of the filesystem; "none" with a directory and o=bind
	VolumeDevice = "device" // a directory, an export of NFS, a share of CIFS
	VolumeFlags  = "o"      // as in mount -o
)

// VolumeSize is the option that limits a volume whose data is on the node.
const VolumeSize = "size"

// CheckVolumeOptions refuses options that no volume can be mounted with.
func CheckVolumeOptions(opts map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(opts)) {
		switch name {
		case VolumeType, VolumeDevice, VolumeFlags:
		case VolumeSize:
			if n, err := units.RAMInBytes(opts[name]); err != nil || n < 1<<20 || len(opts) > 1 {
				return errkind.Invalid("invalid option size=%q: want 1m or more, and no other option: a device has its own size", opts[name])
			}
			return nil
		default:
			return errkind.Invalid("invalid option: %q: the local volume driver has type, device, o and size", name)
		}
	}
	for _, name := range []string{VolumeDevice, VolumeType} {
		if len(opts) > 0 && opts[name] == "" {
			return errkind.Invalid("missing required option: %q", name)
		}
	}
	return nil
}
