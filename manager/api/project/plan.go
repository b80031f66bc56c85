package project

import "skein/manager/api/volume"

// Actions of a Change or a TaskChange.
const (
	Create  = "create"
	Update  = "update" // objects only
	Run     = "run"    // an unchanged hook or job runs again
	Remove  = "remove"
	Restart = "restart" // a task is replaced on its node
	Move    = "move"    // a task is replaced on another node
)

// Plan is what a deploy would do. It has no Changes if the stack is as it should be.
type Plan struct {
	Stack   string
	Changes []Change
	// Digest stands for the project and the plan: see Options.Plan.
	Digest   string
	Warnings []string `json:",omitempty"`
	// Notices has the texts of Warnings with their severities, the gravest first.
	Notices []PlanNotice `json:",omitempty"`
	// Volumes has those of the services that change, those that are left unused, and those whose data is split.
	Volumes []volume.Planned `json:",omitempty"`
	// Held says, in the plan of a drain, why members of sets would stay on the node unless it is forced. Warnings has these too.
	Held []string `json:",omitempty"`
	// Rollout says in words in which order running tasks are replaced, for how long two versions run, and which paths get test requests.
	Rollout string `json:",omitempty"`
	// WaitForAnonymous lists the services whose tasks wait for what they write to anonymous volumes, other than caches.
	WaitForAnonymous []string `json:",omitempty"`
	// Commits is set if the live commit and the new one are both known, and differ. It is no part of Digest.
	Commits CommitChange `json:",omitzero"`
}

// Change is what happens to one object.
type Change struct {
	Kind   string // network, secret, config, file, service, or backups for the settings of the whole stack
	Name   string
	Action string
	Fields []Field      `json:",omitempty"` // of an update
	Tasks  []TaskChange `json:",omitempty"`
	// Image is that of a new service.
	Image string `json:",omitempty"`
	// Ports and Routes say, in words, how a new service is reached from outside the cluster.
	Ports, Routes []string `json:",omitempty"`
	// Batch is how many tasks are replaced at once at most, if that number grows.
	Batch uint64 `json:",omitempty"`
	// StopFirst: the order is start-first, but tasks stop before their successors start, since there is no room for an extra one.
	StopFirst bool `json:",omitempty"`
	// AlreadyUnfit is how many of the tasks that no node takes are in slots that have no node before the deploy either.
	AlreadyUnfit int `json:",omitempty"`
	// Summary says what Fields says in the words of the Compose file, such as "image 1.21 → 1.22".
	// Where it is empty, show Fields.
	Summary []string `json:",omitempty"`
	// Internal marks a change that people are not shown, such as that of a secret that stands for a project file.
	Internal bool `json:",omitempty"`
}

// Field is a changed field of a spec. Old or New is empty where there is none. The content of secrets and configs is never shown.
type Field struct {
	Path     string
	Old, New string `json:",omitempty"`
	// Title names the field for people, where Path is a label that holds a setting.
	Title string `json:",omitempty"`
}

// TaskChange is what happens to Count tasks of a service.
type TaskChange struct {
	Action   string
	Count    int
	From, To string `json:",omitempty"` // host names
	// Unfit is the scheduler's reason why no node takes them.
	Unfit string `json:",omitempty"`
	// WrongPlatform says that they are Unfit because their image is for another platform than the nodes that could take them.
	WrongPlatform bool `json:",omitempty"`
}

// Fits reports whether every task finds a node.
func (p Plan) Fits() bool {
	for _, c := range p.Changes {
		for _, t := range c.Tasks {
			if t.Unfit != "" {
				return false
			}
		}
	}
	return true
}

// NodeLabels asks for the plan of a change to a node's labels.
type NodeLabels struct {
	// Labels are all that the node would have.
	Labels map[string]string
}
