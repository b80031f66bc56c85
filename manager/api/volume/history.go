package volume

import (
	"fmt"
	"slices"
	"time"
)

// PointKind says where a recovery point is kept.
type PointKind string

// The kinds.
const (
	LivePoint    PointKind = "live" // the copy that tasks start on
	SparePoint   PointKind = "spare"
	StandbyPoint PointKind = "standby"
	BackupPoint  PointKind = "backup"
	DumpPoint    PointKind = "dump"
)

// Proof is how a backup was verified. Its values are part of the names of files.
type Proof string

// The proofs.
const (
	ProofOpened  Proof = "opened"  // a dump was read to its end
	ProofStarted Proof = "started" // the service ran on it
	ProofLoaded  Proof = "loaded"  // the service loaded a dump
	ProofHealthy Proof = "healthy" // the service passed its health check
	ProofChecked Proof = "checked" // a command of the user passed

	ProofHealthyAndChecked Proof = "full"
)

// StrongerProof returns the one of two proofs that says more. Either may be empty.
func StrongerProof(a, b Proof) Proof {
	order := []Proof{ProofOpened, ProofStarted, ProofLoaded, ProofHealthy, ProofChecked, ProofHealthyAndChecked}
	if a == "" || slices.Index(order, b) > slices.Index(order, a) {
		return b
	}
	return a
}

// Point is a recovery point: the data of some volumes as of one moment.
type Point struct {
	Kind    PointKind
	Members []Member
	// Missing counts the volumes that were saved with these, and whose backup is gone or was never finished.
	Missing int `json:",omitempty"`
	// Time is the moment of the data. It is zero where nobody knows it, as on a node that is down.
	Time time.Time `json:",omitzero"`
	// Node is the host name of the node that has the data, or that had it when the backup was made.
	Node     string
	NodeID   string `json:",omitempty"`
	Target   string `json:",omitempty"` // of a backup
	State    State  `json:",omitempty"` // of a live copy
	Revision uint64 `json:",omitempty"` // of the service; 0: not known
	Verified Proof  `json:",omitempty"`
	// Cluster is the ID of the cluster that made a backup, if that is another one.
	Cluster string `json:",omitempty"`
	// Loss is, for a standby copy, the most that a failover to it would lose now.
	Loss time.Duration `json:",omitempty"`
	// Risk says why that failover needs --force.
	Risk string `json:",omitempty"`
	// NextAcceptance is the time of the first later backup of this data that a person has removed as the last one before a shrink.
	NextAcceptance time.Time `json:"-"`
}

// History is the recovery points of a volume, the newest first.
type History struct {
	Points []Point
	// Gaps says for each target that could not be listed why its backups are missing here.
	Gaps []string `json:",omitempty"`
}

// Member is one volume of a recovery point.
type Member struct {
	Name string
	// Identity is the same for all points of the same data, and another after the volume was created again or reset. Empty: not known.
	Identity string `json:",omitempty"`
	Size     int64  // unpacked bytes; -1: not known
	File     string `json:",omitempty"` // of a backup
	Stored   int64  `json:",omitempty"` // bytes of that file; -1: not known
}

// IsBackup reports whether a point is in a target.
func (p Point) IsBackup() bool { return p.Kind == BackupPoint || p.Kind == DumpPoint }

// Names returns the volumes of a point.
func (p Point) Names() []string {
	var names []string
	for _, m := range p.Members {
		names = append(names, m.Name)
	}
	return names
}

// Files returns those of a backup.
func (p Point) Files() []string {
	var files []string
	for _, m := range p.Members {
		files = append(files, m.File)
	}
	return files
}

// Has reports whether a point has any of some volumes.
func (p Point) Has(names ...string) bool {
	return slices.ContainsFunc(p.Members, func(m Member) bool { return slices.Contains(names, m.Name) })
}

// Size returns the unpacked bytes of all members, or -1 if one is not known.
func (p Point) Size() int64 { return p.total(func(m Member) int64 { return m.Size }) }

// Stored returns the bytes that a backup takes in its target, or -1 if the target does not say.
func (p Point) Stored() int64 { return p.total(func(m Member) int64 { return m.Stored }) }

func (p Point) total(sizeOf func(Member) int64) int64 {
	var total int64
	for _, m := range p.Members {
		if sizeOf(m) < 0 {
			return -1
		}
		total += sizeOf(m)
	}
	return total
}

// ExactTime is how the time of a backup is printed. It is the value of --at that selects the backup: a rounded one would select the one before.
func ExactTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// String names a point for people.
func (p Point) String() string {
	switch p.Kind {
	case LivePoint:
		return "the live copy on node " + p.Node
	case SparePoint:
		return fmt.Sprintf("the spare %s on node %s", p.Members[0].Name, p.Node)
	case StandbyPoint:
		return fmt.Sprintf("the standby copy of %s on node %s", p.Time.UTC().Format(time.RFC3339), p.Node)
	}
	return fmt.Sprintf("the %s of %s in %s", p.Kind, ExactTime(p.Time), p.Target)
}

// Action is something that replaces or removes a recovery point.
type Action string

// The actions.
const (
	Restore  Action = "restore"
	FailOver Action = "failover"
	Move     Action = "move"
	Remove   Action = "remove"
)

// PlanRequest asks what a failover, a move or a removal would do.
type PlanRequest struct {
	Action Action
	Name   string
	Node   string `json:",omitempty"` // of the copy that is to be removed
}

// Plan says what an action would do to some volumes.
type Plan struct {
	Action  Action
	Volumes []string
	// Source is the volume whose backup is restored, if that is another one than is replaced.
	Source string `json:",omitempty"`
	// Point is what tasks would start on, or what would be removed. It is nil if there is none.
	Point *Point `json:",omitempty"`
	// Refusal says why the action is not carried out, and Skipped why it need not be.
	Refusal, Skipped string `json:",omitempty"`
	// Loss says what would be lost, or would no longer be in the volumes. It is empty if nothing would.
	Loss string `json:",omitempty"`
	// NeedsForce is set if the action is refused without --force, whatever a person answers.
	NeedsForce bool `json:",omitempty"`
	// Room is the bytes that the node needs free. It is 0 if none are needed, or if that is not known.
	Room int64 `json:",omitempty"`
	// Newer points have later data than Point. Diverged ones have other data, which may be better or worse whatever its time.
	Newer, Diverged []Point  `json:",omitempty"`
	Notes           []string `json:",omitempty"`
}

// Risky reports whether a person should be asked first.
func (p Plan) Risky() bool {
	return p.Refusal == "" && p.Skipped == "" && !p.NeedsForce && (p.Loss != "" || len(p.Newer) > 0)
}
