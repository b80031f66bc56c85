package spec

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/opencontainers/runtime-spec/specs-go"

	"skein/runtime"
	"skein/runtime/errkind"
	"skein/runtime/packed"
)

// maxImageMounts bounds the descriptors that go to the supervisor with one container.
const maxImageMounts = packed.MaxMounts

// StorageSize is how many bytes a container may write to its root filesystem; 0: there is no limit.
func StorageSize(hc *container.HostConfig) (size int64, err error) {
	for k, v := range hc.StorageOpt {
		if size, err = units.RAMInBytes(v); err != nil || !strings.EqualFold(k, "size") {
			return 0, errkind.Invalid("invalid --storage-opt %s=%s: want a size, as size=10g", k, v)
		}
	}
	return size, nil
}

// ImageMounts lists the mounts of type image. The caller of Build puts them into runtime.Config.Trees in this order.
func ImageMounts(hc *container.HostConfig) []mount.Mount {
	return slices.DeleteFunc(slices.Clone(hc.Mounts), func(m mount.Mount) bool { return m.Type != mount.TypeImage })
}

func checkImageMount(m mount.Mount, bad func(format string, args ...any) error) error {
	if m.Source == "" {
		return bad("field Source must not be empty")
	}
	if o := m.ImageOptions; o != nil && o.Subpath != "" && !filepath.IsLocal(o.Subpath) {
		return bad("subpath must be a relative path within the volume")
	}
	return nil
}

func imageTrees(hc *container.HostConfig) []specs.Mount {
	var out []specs.Mount
	for i, m := range ImageMounts(hc) {
		out = append(out, specs.Mount{Destination: m.Target, Type: "bind", Source: runtime.TreePath + strconv.Itoa(i), Options: []string{"bind", "rprivate", "ro", "nodev"}})
	}
	return out
}
