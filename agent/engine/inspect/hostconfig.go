package inspect

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
)

// hostConfig shows a container's settings with Docker's defaults. Tools compare them with what they asked for, and recreate what differs.
func hostConfig(r record.Container) *container.HostConfig {
	hc := *r.HostConfig
	hc.Runtime = cmp.Or(hc.Runtime, "runc")
	if r.DefaultRotation {
		hc.LogConfig.Config = maps.Clone(hc.LogConfig.Config)
		delete(hc.LogConfig.Config, "max-size")
		delete(hc.LogConfig.Config, "max-file")
	}
	hc.MaskedPaths = slices.DeleteFunc(slices.Clone(hc.MaskedPaths), missingThrottle)
	return &hc
}

// missingThrottle reports whether p is the thermal directory of a processor that has none. Docker lists only those that exist.
func missingThrottle(p string) bool {
	if ok, _ := path.Match("/sys/devices/system/cpu/cpu*/thermal_throttle", p); !ok {
		return false
	}
	_, err := os.Stat(p)
	return errors.Is(err, fs.ErrNotExist)
}
