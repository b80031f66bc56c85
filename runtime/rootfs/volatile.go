package rootfs

import (
	"os"
	"path/filepath"
	"slices"

	"skein/runtime"
)

const volatileOption = "volatile"

// Volatile returns the mounts with overlays that never wait for the disk: for files that are of no use after a power loss. Unmounting any
// other overlay syncs the whole file system of its upper directory, with all that other programs wrote there.
// It also moves away the mark of an earlier mount, which a supervisor of an older version leaves.
func Volatile(mounts []runtime.Mount) []runtime.Mount {
	mounts = slices.Clone(mounts)
	for i, m := range mounts {
		if m.Type == "overlay" {
			mounts[i].Options = append(slices.Clip(m.Options), volatileOption)
			allowRemount(parseOptions(mounts[i].Options).data)
		}
	}
	return mounts
}

// allowRemount moves away the mark with which a volatile overlay refuses later mounts, such as that of a restart.
func allowRemount(options []option) {
	if !slices.ContainsFunc(options, func(o option) bool { return o.key == volatileOption }) {
		return
	}
	for _, o := range options {
		if o.key == "workdir" {
			work := filepath.Join(o.value, "work")                                                              // the next mount empties it
			_ = os.Rename(filepath.Join(work, "incompat", volatileOption), filepath.Join(work, volatileOption)) // else the next mount reports it
		}
	}
}
