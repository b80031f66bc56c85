package review

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/dblogin"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/volumes"
)

// Change is a plan as rules and remarks see it. They change nothing of it.
type Change struct {
	Intent    project.Intent
	IsPreview bool
	Stack     string
	// User is who asks. A text names only what that user may read.
	User *api.User

	// Project is the request, and Client what its sender has seen beside it.
	Project *project.Project
	Client  project.Review

	// Cluster is the plan's copy of the store. Once the plan is complete, it has the services and tasks as the deploy would leave them.
	Cluster store.ReadTx
	// Before is the stack as it runs, and Target as it would. Former is Before, or else the last revision of a removed stack, whose data
	// is still there.
	Former, Before, Target ledger.Revision
	Steps                  []*ledger.Step
	Plan                   *project.Plan

	Facts

	neighbours []*store.Service // see asSeenByNeighbours
}

// Facts are what the planner has noted on its way, and what nodes and backup targets have answered. The finished plan does not show them.
type Facts struct {
	// Written has, by service, the data that it had written before this deploy.
	Written map[string][]volumes.Written
	// Footprints has what Written was found in: see footprintOf.
	Footprints map[string]volumes.Footprint
	// AddedFiles are the nodes' answers to FilesQuestions.
	AddedFiles volumes.AddedFiles
	// Logins are those that change, with the outcomes of their trials.
	Logins []dblogin.Change
	// CouldFailOver has the ids of the services that could before this deploy.
	CouldFailOver []string
	// ServesRoutes says that a task with a route ran before this deploy.
	ServesRoutes bool
	// HasBackups says that the file has "backup" at its top, and not "off".
	HasBackups bool
	// BeginsBackups says that the stack had no such setting.
	BeginsBackups bool
	// OfProject has the paths of the nodes that the files bind by a relative path.
	OfProject map[string]bool
	// PublicPorts are those that nobody has yet called public on purpose.
	PublicPorts []PublicPort
	// RetiredSecrets names those that would get a content back which was rotated away.
	RetiredSecrets []string
	// ReplacedSecrets would get a content from a file that their author has not changed.
	ReplacedSecrets []ReplacedSecret
	// SharedCredentials are new to this stack, and other stacks of its project have them.
	SharedCredentials []SharedCredential
	// Release is nil unless the deploy is a promotion.
	Release *Release

	Gaps       []Gap
	PathChecks []*PathCheck
	OfBackups  []project.Risk
}

// Reader gets the notices of a remark. A plan shows the gravest first, and each text once.
type Reader interface {
	// Notice describes a state that the deploy leaves behind. It is routine while that state lasts.
	Notice(severity project.Severity, format string, args ...any)
	// NoticeAbout is Notice for "SUBJECT: TEXT". Subjects with the same text share a line.
	NoticeAbout(severity project.Severity, subject, text string)
	// Event describes what happens in this very deploy. It is news even if the last deploy has said the same.
	Event(severity project.Severity, format string, args ...any)
	// Refuse gives a reason against the plan that no name can allow.
	Refuse(text string)
}

// targetSpecs returns those of Target, by name.
func (c *Change) targetSpecs() (specs []*swarm.ServiceSpec) {
	for _, name := range ledger.SortedKeys(c.Target.Services) {
		specs = append(specs, c.Target.Services[name].Spec)
	}
	return specs
}
