package disks

import (
	"slices"

	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/api/volume"
	"skein/manager/store"
)

// cloudDiskDrivers are the drivers, by the name that they report, whose detach has a cloud take the block device from the machine.
// The CSI specification promises no such thing: the detach of some drivers does nothing at all.
var cloudDiskDrivers = []string{
	"csi.cloudscale.ch",
	"csi.hetzner.cloud",
	"disk.csi.azure.com",
	"diskplugin.csi.alibabacloud.com",
	"dobs.csi.digitalocean.com",
	"ebs.csi.aws.com",
	"pd.csi.storage.gke.io",
}

// FenceOfDriver returns how a controller's volumes are taken from a node that does not answer. declared is the value of its label, if any.
func FenceOfDriver(reportedName string, declared volume.Fence, attaches bool) volume.Fence {
	switch {
	case !attaches:
		return volume.FenceLease
	case declared != "":
		return declared
	case slices.Contains(cloudDiskDrivers, reportedName):
		return volume.FenceDetach
	}
	return volume.FenceLease
}

// DetachFences reports whether detaching the volume cuts the node of an attachment off. It goes by the driver as it is now, not as it was
// when the volume was attached, so a changed label takes effect on volumes in use.
func (d *Disk) DetachFences(tx store.ReadTx, a *Attachment) bool {
	if !a.NeedsDetach {
		return false
	}
	controllers := onlyControllers(Running(tx, d.Driver, ""))
	if len(controllers) == 0 {
		// While the controllers restart, what they said last still holds.
		for _, doc := range Plugins.List(tx, d.Driver+"/") {
			controllers = append(controllers, doc.Value)
		}
		controllers = onlyControllers(controllers)
	}
	// Any of them may get the call, so all must agree.
	doubtful := slices.ContainsFunc(controllers, func(p Plugin) bool { return p.Controller.Fence != volume.FenceDetach })
	return len(controllers) > 0 && !doubtful
}

func onlyControllers(plugins []Plugin) []Plugin {
	return slices.DeleteFunc(plugins, func(p Plugin) bool { return p.Controller == nil })
}

// NeedsLease reports whether only a lease can keep the node of an attachment from writing beside the next one.
func (d *Disk) NeedsLease(tx store.ReadTx, a *Attachment) bool {
	hasSoleWriter := d.Exclusive() && d.Access().Sharing != docker.SharingReadOnly
	return hasSoleWriter && !d.DetachFences(tx, a)
}

// Precondition is what must happen before a volume is detached from a node that is down, and given to another.
type Precondition int

// The preconditions.
const (
	// Nothing means that the node cannot write, may go on writing, or is cut off by the detach itself.
	Nothing Precondition = iota
	// LeaseEnds means that the node's lease must run out.
	LeaseEnds
	// NodeRemoved means that a person must vouch for the machine being off, by removing its node.
	NodeRemoved
)

// BeforeTakeover returns what must happen before the volume is taken from a node that is down or removed.
// leaseConfirmed says that the node has confirmed that it enforces a lease. One that it has never heard of stops no writer.
func (d *Disk) BeforeTakeover(tx store.ReadTx, a *Attachment, leaseConfirmed bool) Precondition {
	neverWritten := a.PluginNode == "" || a.NeverPublished
	switch {
	case neverWritten || !d.NeedsLease(tx, a):
		return Nothing
	case leaseConfirmed:
		return LeaseEnds
	case tx.Node(a.Node) != nil:
		return NodeRemoved
	}
	return Nothing
}
