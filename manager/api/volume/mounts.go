package volume

import (
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/moby/moby/api/types/mount"
)

// DataBind returns the path of a bind mount that may have data in it, "" for any other mount.
func DataBind(m mount.Mount) string { return StorageOf(m).dataPathIf(StorageHostPath) }

// BoundFolder returns the folder that a volume binds if that may have data in it, "" for any other mount.
func BoundFolder(m mount.Mount) string { return StorageOf(m).dataPathIf(StorageBoundFolder) }

// IsLocal reports whether a mount asks for a volume whose data is in its node's state directory.
func IsLocal(m mount.Mount) bool { return StorageOf(m).IsLocalVolume() }

// LabelUnnamed marks a volume that is Unnamed. Its value is the path in the container, or UnknownPath.
const LabelUnnamed = "skein.volume.unnamed"

// maxTargetInName keeps the name of an unnamed volume within the 128 characters of any volume's.
const maxTargetInName = 32

var notInName = regexp.MustCompile(`[^a-zA-Z0-9_]+`)

// UnnamedPrefix begins the names of a slot's unnamed volumes. Names of services have no dots.
func UnnamedPrefix(service string, slot uint64) string { return fmt.Sprintf("%s.%d.", service, slot) }

// UnnamedName is the name of the unnamed volume that a slot has at a path in its containers.
func UnnamedName(service string, slot uint64, target string) string {
	target = path.Clean(target)
	readable := notInName.ReplaceAllString(strings.TrimPrefix(target, "/"), "-")
	readable = readable[max(0, len(readable)-maxTargetInName):]
	return fmt.Sprintf("%s%s-%.3x", UnnamedPrefix(service, slot), readable, sha256.Sum256([]byte(target)))
}

// UnknownPath stands for the path of an unnamed volume that was restored. A backup has its name only.
const UnknownPath = "unknown"

var unnamedNames = regexp.MustCompile(`^[\w-]+\.\d+\.([\w-]*-[0-9a-f]{6})$`)

// IsUnnamedName reports whether UnnamedName may have made a name.
func IsUnnamedName(name string) bool {
	_, _, isKept := ParseKeptName(name)
	return !isKept && unnamedNames.MatchString(name)
}

// IsUnnamedAt reports whether a name is that of some slot's unnamed volume at a path in its containers.
func IsUnnamedAt(name, target string) bool {
	if path.Clean(target) == CacheDirectory && IsUndeclaredCache(name) {
		return true
	}

	m := unnamedNames.FindStringSubmatch(name)
	return m != nil && UnnamedPrefix("", 0)+m[1] == UnnamedName("", 0, target)
}
