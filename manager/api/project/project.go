// Package project has the wire types of deploys: what a client sends for a stack, the plan for it, and the deploy that carries it out.
package project

import (
	"fmt"
	"time"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
)

// LabelHook makes a service a hook: a job that runs once in each deploy that changes something. Managers give a replicated service with
// this label the mode of a job, and no restarts unless its policy limits them.
const LabelHook = "skein.hook"

// LabelReader, with the value ReaderCompose, marks the services whose file was read as by docker compose.
const (
	LabelReader   = "io.skein.stack.reader"
	ReaderCompose = "compose"
)

// ReadAsCompose reports whether a service with these labels comes from such a file. Unless it is a job, its slots keep their unnamed volumes.
func ReadAsCompose(labels map[string]string) bool { return labels[LabelReader] == ReaderCompose }

// Values of LabelHook.
const (
	HookBefore = "before" // after the services that it depends on, before all others
	HookAfter  = "after"  // when all others are ready
	HookMask   = "mask"   // like HookBefore, but managers refuse it outside previews
)

// Conditions of Service.DependsOn, as in a Compose file. A task with a health check counts as running once it is healthy.
const (
	Started   = "service_started"
	Healthy   = "service_healthy"
	Completed = "service_completed_successfully"
)

// Project is a stack as it should be. All names are full ones, such as shop_web, and all objects have the stack's label.
type Project struct {
	Services []Service
	// Networks, Secrets and Configs are the stack's own. External ones are only named, by the services that use them.
	Networks         []network.CreateRequest `json:",omitempty"`
	Secrets, Configs []swarm.SecretSpec      `json:",omitempty"`
	// Binds are the paths of the project that services bind.
	Binds []Bind `json:",omitempty"`
	// Notify lists URLs to which the start and the verdict of the stack's deploys are posted. They are never shown.
	Notify []string `json:",omitempty"`
	// Backup has the keys of x-skein.backup at the top of the files, as backup.Settings. Without any, the stack's settings stay.
	// It is nil if the files do not mention them.
	Backup map[string]string `json:",omitzero"`
	// MaskingHooks has the keys of the files' services that may run only in previews, whether or not they are among Services.
	// It is nil if the client does not say.
	MaskingHooks []string `json:",omitzero"`
	// Prune removes the stack's services that are not listed.
	Prune bool `json:",omitempty"`
	// RunJobs runs unchanged jobs again, as docker stack deploy does.
	RunJobs bool `json:",omitempty"`
	// Source becomes part of the stack's Record.
	Source *Source `json:",omitempty"`
	// Promotion is nil unless the images are those of another stack.
	Promotion *Promotion `json:",omitempty"`
	// RestoreSecrets names the secrets that may get a content again which "secret update" has replaced.
	RestoreSecrets []string `json:",omitempty"`
	// Review takes the place of the query `review`, and may be larger. A daemon of 0.16.0 refuses a project that has it.
	Review *Review `json:",omitempty"`
	Options
}

// Options are common to deploys and rollbacks.
type Options struct {
	// Plan is the Digest of the plan that was agreed to; empty: whatever is needed.
	Plan    string `json:",omitempty"`
	Message string `json:",omitempty"`
	// Timeout bounds the deploy. Without one it fails after ten minutes without progress.
	Timeout time.Duration `json:",omitempty"`
	// NoRollback leaves a failed deploy as it is.
	NoRollback bool `json:",omitempty"`
	// Force replaces healthy members of a set although others are missing: see package memberset.
	Force bool `json:",omitempty"`
	// Supersede ends a deploy in progress instead of being refused.
	Supersede bool `json:",omitempty"`
	// Key is a random word that makes the request safe to repeat: it returns the deploy that the key has started.
	Key string `json:",omitempty"`
	// Checked is the Digest of the Stored specs against which a user's rights were checked. Clients leave it out.
	Checked string `json:",omitempty"`
	// Protected lists the ids of secrets and configs whose content that user may not change, separated by spaces.
	Protected string `json:",omitempty"`
}

// Service is a service of a project. Its spec names networks, secrets and configs; managers fill in their ids, and keep ForceUpdate.
type Service struct {
	Spec swarm.ServiceSpec
	// DependsOn maps names of the project's services to conditions.
	DependsOn map[string]string `json:",omitempty"`
	// Batches lets a start-first update replace more and more tasks at once.
	Batches bool `json:",omitempty"`
	// DefaultOrder: the files name no update order, so start-first may give way to stop-first where there is no room.
	DefaultOrder bool `json:",omitempty"`
	// RegistryAuth is encoded as the header X-Registry-Auth.
	RegistryAuth string `json:",omitempty"`
}

// Rollback asks for an earlier revision of a stack. Hooks and other jobs do not run.
type Rollback struct {
	To uint64 `json:",omitempty"` // 0: the last good one that differs from the current one
	Options
}

// Stack is what managers keep of a stack beside its deploys.
type Stack struct {
	Stopped *Stop `json:",omitempty"`
	Stack   string
	Latest  string `json:",omitempty"` // id of the newest deploy
	Lock    *Lock  `json:",omitempty"`
	// RefusedActions are those that anybody would be refused now, because the stack is stopped or locked.
	RefusedActions []Action `json:",omitempty"`
	// Commit is the one that is live. After a deploy that was rolled back, it is that of an earlier one.
	Commit Commit `json:",omitzero"`
	// RemovalNotices say what the stack's removal would mean for services outside it, if the query has `removing`.
	RemovalNotices []PlanNotice `json:",omitempty"`
	// Removable counts the services, secrets, configs and networks that such a removal would take.
	Removable int `json:",omitempty"`
	// SecretsKept names the secrets that were rotated in the cluster, if that removal would keep them.
	SecretsKept []string `json:",omitempty"`
	// SecretsLost names them if it would delete them, as it does with `purge=1`.
	SecretsLost []string `json:",omitempty"`
	// Rollback is set if the query has `rollback=true`.
	Rollback *RollbackChoices `json:",omitempty"`
}

// RollbackChoices are the revisions that a stack can return to.
type RollbackChoices struct {
	// Default is where a rollback that names no revision goes. Without one, such a rollback is refused.
	Default uint64 `json:",omitempty"`
	// Good lists the revisions that have worked, apart from the one in force. The newest is first.
	Good []uint64 `json:",omitempty"`
}

// RollbackQuery, with the value true, asks for Stack.Rollback.
const RollbackQuery = "rollback"

// PlannedQuery, with the value true, has a revision compared with the stack as its deploy found it.
const PlannedQuery = "planned"

// RemovingQuery asks for Stack.RemovalNotices. It is repeated for each stack that is about to be removed.
const RemovingQuery = "removing"

// PurgeQuery, with the value 1, has a removal delete the stack's rotated secrets too, and keep no content for a rollback.
const PurgeQuery = "purge"

// Lock refuses deploys and the removal of a stack, until somebody unlocks it.
type Lock struct {
	Message string
	Author  string    `json:",omitempty"`
	Time    time.Time `json:",omitzero"`
}

// AgainstRemoval is the message with which the removal of the locked stack is refused.
func (l Lock) AgainstRemoval(stack string) string {
	return fmt.Sprintf(`stack %s is locked by %s since %s: %q: to remove it, first run "skein stack unlock %[1]s"`,
		stack, l.Author, l.Time.Format(time.RFC3339), l.Message)
}

// Stored is what agent/api/access needs of the leader to check a deploy.
type Stored struct {
	Digest string
	// Specs are those of the stack's services. Fallback are others to which a failed deploy would return.
	Specs, Fallback []swarm.ServiceSpec
	// Outside are those of other services that use a secret or config of the stack.
	Outside []swarm.ServiceSpec
	// Target is the revision To as a project, if a rollback was asked about.
	Target *Project `json:",omitempty"`
	To     uint64   `json:",omitempty"`
	// Return is filled if a cancel or an abort was asked about.
	Return Return `json:",omitzero"`
	// Backup has the backup settings of the whole stack, and LeftBackups those that removed services have left, by volume.
	Backup      map[string]string            `json:",omitempty"`
	LeftBackups map[string]map[string]string `json:",omitempty"`
}

// Return is what comes back when a deploy is cancelled or a canary is aborted.
type Return struct {
	Specs []swarm.ServiceSpec
	// Data has the ids of the secrets and configs that get an earlier content.
	Data []string
}

// Notice is how agent/api/gateway reports the requests of a docker stack deploy to the leader, before and after each.
type Notice struct {
	Key string // the same for all requests of one command
	// Pending: a request is under way. Refused: it has failed.
	Pending, Refused bool `json:",omitempty"`
	// Service is the name or id of the one that is about to be written or removed. FailureAction is what its spec says, without a default.
	Service, FailureAction string `json:",omitempty"`
	Removes                bool   `json:",omitempty"`
	// Mentions names the backup and standby policies that the spec holds or ends: see protection.Mentioned.
	Mentions []string `json:",omitempty"`
	// Confined: the user is no admin.
	Confined bool `json:",omitempty"`
}

// Routes of the leader for agent/api/gateway and agent/api/access. No HTTP request has their patterns.
const (
	RouteNotice = "notice of docker stack deploy" // Notice
	RouteStored = "stored specs of a stack"       // ?to=N for a rollback, ?cancel=DEPLOY or ?abort=SERVICE-ID → Stored
	RouteSettle = "paths of a project's binds"    // Unsettled → SettledPaths
)

// QueryVerified lists the images of a request that its gateway has verified against the cluster's image policy.
const QueryVerified = "verified"

// MaxObjects bounds the services, networks, secrets and configs of a project together.
const MaxObjects = 1000

// Objects counts them.
func (p *Project) Objects() int {
	return len(p.Services) + len(p.Networks) + len(p.Secrets) + len(p.Configs)
}

// StackHeader names the stack that a connection to the builder is for.
const StackHeader = "X-Skein-Stack"
