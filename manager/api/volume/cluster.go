package volume

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api/setting"
	"skein/runtime/errkind"
)

// Labels of a service's containers that make it a CSI driver.
const (
	LabelDriver       = "skein.csi.driver" // its name
	LabelDriverSocket = "skein.csi.socket" // where it listens, in its container
	LabelDriverFence  = "skein.csi.fence"  // a Fence
)

// Fence is how a volume is taken from a node that does not answer and may still be writing.
type Fence string

// The fences.
const (
	FenceDetach Fence = "detach" // the driver's detach cuts the node off from the storage
	FenceLease  Fence = "lease"  // the node ends the task itself when its lease runs out
)

// Driver is what the labels of a service's containers say.
type Driver struct {
	Name             string
	Node, Controller bool
	Socket           string
	Fence            Fence // empty: not declared
}

// DriverOf returns the driver that a service's tasks are. Its name is empty if they are none.
func DriverOf(c *swarm.ContainerSpec) Driver {
	if c == nil || c.Labels[LabelDriver] == "" {
		return Driver{}
	}
	role := setting.DriverRole.Get(c.Labels)
	return Driver{
		Name:       c.Labels[LabelDriver],
		Node:       role != "controller",
		Controller: role != "node",
		Socket:     cmp.Or(c.Labels[LabelDriverSocket], setting.DriverSocket.Default),
		Fence:      Fence(setting.DriverFence.Get(c.Labels)),
	}
}

// GroupPrefix begins the source of a mount that takes any volume of a group.
const GroupPrefix = "group:"

// ClusterMounts returns the mounts of the type cluster.
func ClusterMounts(c *swarm.ContainerSpec) (list []mount.Mount) {
	if c == nil {
		return nil
	}
	for _, m := range c.Mounts {
		if m.Type == mount.TypeCluster {
			list = append(list, m)
		}
	}
	return list
}

// NeedsCSI reports whether tasks have a cluster volume, or are a driver.
func NeedsCSI(c *swarm.ContainerSpec) bool {
	return len(ClusterMounts(c)) > 0 || DriverOf(c).Name != ""
}

// LocalName is the name under which a node's containers have the cluster volume with an id.
func LocalName(id string) string { return "csi." + id }

// LabelCluster marks that stand-in. Its value is the name of the cluster volume.
const LabelCluster = "io.skein.cluster-volume"

// OptionExisting among a driver's options names storage that the driver has already. It is neither created nor deleted.
const OptionExisting = "skein.volume-id"

// LabelDeclared of a service, followed by .VOLUME.spec, has the request that creates one of its cluster volumes, in JSON.
const LabelDeclared = "skein.cluster-volume"

// Declared returns the cluster volumes that the labels of a service ask for.
func Declared(labels map[string]string) (list []docker.CreateRequest, _ error) {
	if err := setting.CheckGroup(setting.Service, labels, LabelDeclared); err != nil {
		return nil, err
	}
	for _, name := range setting.Items(labels, LabelDeclared) {
		label := setting.ClusterVolume.Label(name)
		var r docker.CreateRequest
		if err := json.Unmarshal([]byte(labels[label]), &r); err != nil {
			return nil, setting.Errorf(label, "%v", err)
		}
		r.Name = name
		if err := Complete(&r); err != nil {
			return nil, setting.Errorf(label, "%v", err)
		}
		list = append(list, r)
	}
	return list, nil
}

var plainName = regexp.MustCompile(`^[a-zA-Z0-9][\w.-]{0,127}$`)

// Complete checks the request for a cluster volume, and fills in its defaults.
func Complete(r *docker.CreateRequest) error {
	r.ClusterVolumeSpec = cmp.Or(r.ClusterVolumeSpec, &docker.ClusterVolumeSpec{})
	s := r.ClusterVolumeSpec
	s.AccessMode, s.CapacityRange = cmp.Or(s.AccessMode, &docker.AccessMode{}), cmp.Or(s.CapacityRange, &docker.CapacityRange{})
	a, size := s.AccessMode, s.CapacityRange
	a.MountVolume = cmp.Or(a.MountVolume, &docker.TypeMount{})
	a.Scope, a.Sharing, s.Availability = cmp.Or(a.Scope, docker.ScopeSingleNode), cmp.Or(a.Sharing, docker.SharingNone), cmp.Or(s.Availability, docker.AvailabilityActive)
	switch {
	case !plainName.MatchString(r.Name):
		return errkind.Invalid("invalid name of a cluster volume %.200q: want 1 to 128 letters, digits, _ . - and a letter or digit first", r.Name)
	case r.Driver == "" || r.Driver == "local" || !plainName.MatchString(r.Driver):
		return errkind.Invalid("cluster volume %s has the driver %.200q: name a CSI driver, as its label %s does", r.Name, r.Driver, LabelDriver)
	case a.BlockVolume != nil:
		return errkind.NotBuilt(`cluster volume %s: block devices are not supported: add "--type mount"`, r.Name)
	case a.Scope != docker.ScopeSingleNode && a.Scope != docker.ScopeMultiNode:
		return errkind.Invalid("cluster volume %s has the scope %.100q: want single or multi", r.Name, a.Scope)
	case !slices.Contains([]docker.SharingMode{docker.SharingNone, docker.SharingReadOnly, docker.SharingOneWriter, docker.SharingAll}, a.Sharing):
		return errkind.Invalid("cluster volume %s has the sharing %.100q: want none, readonly, onewriter or all", r.Name, a.Sharing)
	case !slices.Contains([]docker.Availability{docker.AvailabilityActive, docker.AvailabilityPause, docker.AvailabilityDrain}, s.Availability):
		return errkind.Invalid("cluster volume %s has the availability %.100q: want active, pause or drain", r.Name, s.Availability)
	case size.RequiredBytes < 0 || size.LimitBytes < 0 || size.LimitBytes != 0 && size.LimitBytes < size.RequiredBytes:
		return errkind.Invalid("cluster volume %s is to have %d to %d bytes: want no negative size, and a limit that is not below the required one", r.Name, size.RequiredBytes, size.LimitBytes)
	}
	return nil
}

// CheckCluster refuses wrong labels of a driver, and a declared volume that the service does not mount.
func CheckCluster(spec *swarm.ServiceSpec) error {
	c := spec.TaskTemplate.ContainerSpec
	declared, _ := Declared(spec.Labels) // checked with the labels
	for _, r := range declared {
		if !slices.ContainsFunc(ClusterMounts(c), func(m mount.Mount) bool { return m.Source == r.Name }) {
			return errkind.Invalid("label %s.%s: the service has no mount of the type cluster with that source", LabelDeclared, r.Name)
		}
	}
	if spec.Labels[LabelDriver] != "" {
		return errkind.Invalid(`label %s belongs to the containers: use --container-label, or "labels" outside of "deploy"`, LabelDriver)
	}
	if c == nil {
		return nil
	}
	for key, value := range c.Labels {
		if err := checkDriverLabel(key, value, DriverOf(c)); err != nil {
			return errkind.Invalid("label %.100s=%.100q: %v", key, value, err)
		}
	}
	if DriverOf(c).Name == "" {
		return nil
	}
	if err := setting.CheckGroup(setting.Container, c.Labels, "skein.csi"); err != nil {
		return errkind.Invalid("%w", err)
	}
	return nil
}

func checkDriverLabel(key, value string, driver Driver) error {
	switch {
	case !strings.HasPrefix(key, "skein.csi."):
		return nil
	case driver.Name == "":
		return fmt.Errorf("it needs the label %s", LabelDriver)
	case key == LabelDriverSocket && (!path.IsAbs(value) || path.Clean(value) != value || path.Dir(value) == "/"):
		return errors.New("want an absolute path in a directory of its own, such as /csi/csi.sock")
	case key == LabelDriverFence && !driver.Controller:
		return errors.New("it belongs to the driver's controller, which detaches volumes")
	}
	return nil
}

// Change is a new spec of a cluster volume, of which the availability and a larger size count.
type Change struct {
	Version uint64
	Spec    docker.ClusterVolumeSpec
}
