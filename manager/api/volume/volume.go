// Package volume has the wire types of the cluster's volumes.
package volume

// Path is that of the list, and begins the other routes.
const Path = "/skein/clustervolumes"

// LabelAllow in an update of a service, with that service's name, is "--allow SERVICE". Docker's API has no other place for it.
// Managers do not store it.
const LabelAllow = "skein.volume.allow"

// LabelWriters on a service, with the value WritersMany, lets an old and a new task write to a volume side by side.
const (
	LabelWriters = "skein.volume.writers"
	WritersMany  = "many"
)

// FilterDryRun has POST /volumes/prune list what it would delete, and delete nothing.
const FilterDryRun = "skein.dry-run"

// Kind says how a task names its data.
type Kind string

// The kinds.
const (
	Named   Kind = "volume"
	Unnamed Kind = "unnamed" // the VOLUME of an image, kept for one slot: see UnnamedName
	Bind    Kind = "bind"    // a path of the node; its name is that path
	Cluster Kind = "cluster" // of a CSI driver; its copies are its attachments
)

// State is that of a copy. The first five are stored, the others follow from its node.
type State string

// The states.
const (
	Ready    State = "ready"
	New      State = "new"      // a person has asked for an empty one here; the next task creates it
	Missing  State = "missing"  // its node does not have it any more
	Spare    State = "spare"    // another copy has taken its place; it is kept until a person removes it
	Conflict State = "conflict" // this and another copy may each be the newer one
	Away     State = "away"     // its node is down
	Lost     State = "lost"     // its node was removed

	// Switching is a copy whose node is about to put a spare in its place. It is stored as Missing.
	Switching State = "switching"

	// StandingBy is what lists call a standby copy, which is not among the Copies.
	StandingBy State = "standby"

	// Those of a cluster volume. Pending: its driver is at work.
	Attached State = "attached"
	Detached State = "detached"
	Pending  State = "pending"
)

// Usable reports whether a task can start on a copy in this state.
func (s State) Usable() bool { return s == Ready || s == New }

// Volume is all data of one name.
type Volume struct {
	Name   string
	Kind   Kind
	Stack  string `json:",omitempty"`
	Copies []Copy
	// External: the stack has created it, or the volume whose spare it is, and has since declared that external. Only a list by stack says so.
	External bool `json:",omitempty"`
	// HeldBy has the other stacks whose last revision mounts it, or the volume whose spare it is. Only a list by stack says so.
	HeldBy []string `json:",omitempty"`
	// Folder is set for a bind that is a writable folder of its stack's project.
	Folder bool `json:",omitempty"`
	// Split: replicas or services that write to it have different copies.
	Split bool `json:",omitempty"`
	// OutOfReach: no node that is up has a copy, so nothing can be read from it now.
	OutOfReach bool `json:",omitempty"`
	// Waiting says why a task cannot start on it, and names the ways out.
	Waiting string   `json:",omitempty"`
	Waiters []string `json:",omitempty"` // services
	Standby *Standby `json:",omitempty"`
	// NewerCopy is set if a recovered cluster has found newer data of this volume under another name.
	NewerCopy *NewerCopy `json:",omitempty"`
	// SpareOf names the volume whose standby copy this one was. It is kept until a person removes it.
	SpareOf string `json:",omitempty"`
	// Driver and Problem are those of a cluster volume.
	Driver  string `json:",omitempty"`
	Problem string `json:",omitempty"`
}

// NewerCopy names the spare and the node for the adoption that puts a volume's newer data in its place.
type NewerCopy struct{ Name, NodeID string }

// Copy is a volume on one node.
type Copy struct {
	Node, NodeID string // host name, id
	// ID and Generation are stored with the data. The generation grows when the copy moves to another node or is replaced.
	ID         string
	Generation uint64
	State      State
	Size       int64    // bytes when it was last measured; -1: it never was
	Empty      bool     `json:",omitempty"` // it has no files, and no task has had it
	Users      []string `json:",omitempty"` // services that exist and start tasks on it
	Bound      bool     `json:",omitempty"` // one of them runs nowhere without it
	// MovesAlong: no task waits for it, but "--move-volumes" and "machine rm" take it along if they can.
	MovesAlong bool `json:",omitempty"`
	// Unwritten: it has only what its node copied there from an image or a project, so no task waits for it.
	Unwritten bool `json:",omitempty"`
	// WrittenLate: it is a spare with writes that its node reported after the task had moved on.
	WrittenLate bool `json:",omitempty"`
}

// Request names a volume, and nodes by id or host name.
type Request struct {
	Name string
	Node string `json:",omitempty"`
	// From is the node of the copy that is replaced, where there are several.
	From string `json:",omitempty"`
	// Near is the node to prefer if Node is empty.
	Near string `json:",omitempty"`
	// Force lets place and adopt replace a copy that is usable, and remove forget one that cannot be reached or that a service waits for.
	Force bool `json:",omitempty"`
	// Spare has adopt switch in the volume of this name. Node may then be left out.
	Spare string `json:",omitempty"`
	// Stack is the one that a restored volume belongs to, if the cluster has no record of that. Only the leader itself sets it.
	Stack string `json:"-"`
	// Identity is that of the backup of which the adopted copy was made. Only the leader itself knows it.
	Identity string `json:"-"`
}

// Outcome says where a volume is after a request.
type Outcome struct {
	Node, NodeID string
	// Replaces: the copy takes the place of one that was missing, lost or away, or with Force of any.
	Replaces bool     `json:",omitempty"`
	Users    []string `json:",omitempty"`
	// Kept lists the host names of the nodes whose copies have become spare.
	Kept []string `json:",omitempty"`
	// Spare, in the answer of place, is the name to restore under before adopt switches it in. It is empty if nothing is replaced.
	Spare string `json:",omitempty"`
	// Aside is the name under which the node keeps the data that a spare has replaced.
	Aside string `json:",omitempty"`
	// Together lists the volumes that were switched with this one, because they had been replaced with it.
	Together []string `json:",omitempty"`
}

// Planned is what a deploy or a drain means for one volume.
type Planned struct {
	Name   string
	Kind   Kind
	Effect Effect
	Nodes  []string `json:",omitempty"` // host names
	Note   string   `json:",omitempty"`
	// WasMounted: it is no new data, because the stack mounts it before the deploy too.
	WasMounted bool `json:",omitempty"`
	// NoBackup: nothing backs it up. Note says so too, where it has nothing else to say.
	NoBackup bool `json:",omitempty"`
	// BackupAdvice is set with NoBackup if a setting at the top of the Compose file would not cover it.
	BackupAdvice string `json:",omitempty"`
	// BackupOff is set with NoBackup if the volume's own setting asks for that.
	BackupOff bool `json:",omitempty"`
}

// NoteNoBackup is that Note.
const NoteNoBackup = "it has no backup"

// Effect is what happens to a volume.
type Effect string

// The effects.
const (
	CreatedEmpty Effect = "created empty"
	Kept         Effect = "kept"
	Bound        Effect = "bound" // a path that no task has had: the cluster does not know what is there
	Stranded     Effect = "stays behind"
	Unavailable  Effect = "not available"
	LeftUnused   Effect = "left unused"
)
