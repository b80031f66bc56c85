package volume

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/stackvolume"
)

// StorageKind is the kind of place in which a mount keeps its files.
type StorageKind int

// The kinds. docs/reference/volumes.md has a table of what happens to each.
const (
	StorageNone        StorageKind = iota // nothing that a task could keep files in, such as an image
	StorageNamed                          // a volume in its node's state directory, also an external one
	StorageAnonymous                      // the same without a name
	StorageBoundFolder                    // a volume with o=bind or o=rbind, which stands for a folder of its node
	StorageDevice                         // a volume on a block device, or on a file system of an unknown type
	StorageNetwork                        // a volume on a file server
	StorageTmpfs                          // memory, as a mount or as a volume
	StorageHostPath                       // a bind mount, inside the project or not
	StoragePlugin                         // a volume of a plugin
	StorageCluster                        // a volume of a CSI driver
)

// Storage says where the data of a mount is, as far as a spec tells. Its node knows more: a path may be on a network file system, and an
// external volume may have been created with options.
type Storage struct {
	Kind StorageKind
	// Name is that of the volume, if it has one.
	Name string
	// Path is the node's path of a StorageHostPath or a StorageBoundFolder.
	Path string
	// Plugin is the driver of a StoragePlugin.
	Plugin   string
	ReadOnly bool
}

// The types of file systems, as the option "type" of a volume has them.
var (
	networkTypes = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "lustre", "9p"}
	memoryTypes  = []string{"tmpfs", "ramfs"}
)

// StorageOf classifies a mount. Whoever needs to know where a mount's data is asks here, and does not read the driver's options.
func StorageOf(m mount.Mount) Storage {
	switch m.Type {
	case mount.TypeVolume:
		return storageOfVolume(m)
	case mount.TypeBind:
		return Storage{Kind: StorageHostPath, Path: path.Clean(m.Source), ReadOnly: m.ReadOnly}
	case mount.TypeCluster:
		return Storage{Kind: StorageCluster, Name: m.Source, ReadOnly: m.ReadOnly}
	case mount.TypeTmpfs:
		return Storage{Kind: StorageTmpfs, ReadOnly: m.ReadOnly}
	}
	return Storage{}
}

func storageOfVolume(m mount.Mount) Storage {
	var options mount.VolumeOptions
	if m.VolumeOptions != nil {
		options = *m.VolumeOptions
	}
	var driver mount.Driver
	if options.DriverConfig != nil {
		driver = *options.DriverConfig
	}
	flags := strings.Split(driver.Options[api.VolumeFlags], ",")
	isInStateDirectory := !stackvolume.ReachesHost(driver.Options)

	s := Storage{Name: m.Source, ReadOnly: m.ReadOnly || slices.Contains(flags, "ro")}
	switch {
	case driver.Name != "" && driver.Name != "local":
		s.Kind = StoragePlugin
		s.Plugin = driver.Name
	case isInStateDirectory && m.Source == "":
		s.Kind = StorageAnonymous
	case isInStateDirectory:
		s.Kind = StorageNamed
	case options.Labels[LabelCluster] != "":
		s.Kind = StorageCluster // A node hands a CSI volume to its container with o=bind.
	case slices.Contains(flags, "bind"), slices.Contains(flags, "rbind"):
		s.Kind = StorageBoundFolder // The kernel ignores the type of a bind.
		s.Path = path.Clean(driver.Options[api.VolumeDevice])
	case slices.Contains(networkTypes, driver.Options[api.VolumeType]):
		s.Kind = StorageNetwork
	case slices.Contains(memoryTypes, driver.Options[api.VolumeType]):
		s.Kind = StorageTmpfs
	default:
		s.Kind = StorageDevice
	}
	return s
}

// IsLocalVolume reports whether the data is in its node's state directory.
func (s Storage) IsLocalVolume() bool { return s.Kind == StorageNamed || s.Kind == StorageAnonymous }

// systemPaths are parts of a machine that services bind to look at it or to talk to it. Every node has its own, so none counts as data.
var systemPaths = []string{"/bin", "/boot", "/dev", "/etc", "/lib", "/lib64", "/proc", "/run", "/sbin", "/sys", "/usr/bin", "/usr/lib", "/usr/sbin", "/usr/share",
	"/var/lib/docker", "/var/lib/skein/engine", "/var/lock", "/var/log", "/var/run"}

// DataPath returns the Path if a task may write data there, and otherwise "".
func (s Storage) DataPath() string {
	switch {
	case s.ReadOnly, !path.IsAbs(s.Path):
	case s.Path == "/", s.Path == "/tmp", strings.HasSuffix(s.Path, ".sock"):
	case !s.isSystemPath():
		return s.Path
	}
	return ""
}

// WritesSystemPath reports whether a task may keep files below a system path, as certbot does in /etc/letsencrypt. Sockets and
// /etc/localtime do not count: they are often bound without :ro, and keep nothing.
func (s Storage) WritesSystemPath() bool {
	isSocket := strings.HasSuffix(s.Path, ".sock") || strings.HasSuffix(s.Path, "socket")
	if s.ReadOnly || isSocket || s.Path == "/etc/localtime" {
		return false
	}
	return s.isSystemPath()
}

// machineSettings are paths below /etc that a service binds to get the machine's own settings, often without :ro. Every node has them.
var machineSettings = []string{"/etc/ca-certificates", "/etc/localtime", "/etc/pki", "/etc/ssl/certs", "/etc/timezone"}

// WritesBelowEtc reports whether a task may keep its own files in a path below /etc. Only its node knows whether that is a folder.
func (s Storage) WritesBelowEtc() bool {
	isWithin := func(dir string) bool { return strings.HasPrefix(s.Path+"/", dir+"/") }
	isOfMachine := s.Path == "/etc/ssl" || slices.ContainsFunc(machineSettings, isWithin)
	return IsBelowEtc(s.Path) && s.WritesSystemPath() && !isOfMachine && !IsTemplate(s.Path)
}

// IsBelowEtc reports whether the name of a copy is a path below /etc.
func IsBelowEtc(name string) bool { return strings.HasPrefix(name, "/etc/") }

func (s Storage) isSystemPath() bool {
	below := func(dir string) bool { return s.Path == dir || strings.HasPrefix(s.Path, dir+"/") }
	return slices.ContainsFunc(systemPaths, below) && !below("/run/media")
}

// CopyName returns the name under which the cluster records the data on a node: that of a named volume, or the DataPath. It is "" for
// any other storage. An anonymous volume gets its name from its slot.
func (s Storage) CopyName() string {
	if s.Kind == StorageNamed {
		return s.Name
	}
	return s.DataPath()
}

func (s Storage) dataPathIf(kind StorageKind) string {
	if s.Kind != kind {
		return ""
	}
	return s.DataPath()
}
