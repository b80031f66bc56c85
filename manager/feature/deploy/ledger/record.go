// Package ledger has what is stored about a stack: the records of its deploys, their revisions, and what a rollback returns to.
// See DESIGN.md.
package ledger

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/answers"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/dependson"
	"skein/runtime/errkind"
)

const (
	// By the name of the stack.
	Stacks    store.Collection[stack]    = "stacks"
	Fallbacks store.Collection[Revision] = "stack-fallbacks" // what the newest deploy returns to if it fails

	// By the id of the deploy.
	Records   store.Collection[Record]   = appvars.DeployRecords
	Revisions store.Collection[Revision] = "deploy-revisions"
	Active    store.Collection[struct{}] = "deploys-active"
)

type stack struct {
	Revisions []uint64      // those that are kept, ascending
	Lock      *project.Lock `json:",omitempty"`
	Notify    []string      `json:",omitempty"`
	// PurgedAt is the newest revision at the last "stack rm -v". Until the next deploy, the stack holds no volume of another.
	PurgedAt uint64 `json:",omitempty"`
}

func (s stack) Latest() uint64 {
	if len(s.Revisions) == 0 {
		return 0
	}
	return s.Revisions[len(s.Revisions)-1]
}

// Record is a deploy with all that the next leader needs to go on with it.
type Record struct {
	project.Deploy
	Options  project.Options
	Steps    []*Step   // each after those that it waits for
	Progress time.Time // when a service last got further
	// Sending is until when more requests of docker stack deploy are expected.
	Sending time.Time `json:",omitzero"`
	// SupersedeAsked is set if Options.Supersede comes from the flag --supersede, and not from "stack deploy", which always sets it.
	SupersedeAsked bool `json:",omitempty"`
	// Stands says that the deploy has failed only for what it has not caused. No later failure takes its changes back.
	Stands bool `json:",omitempty"`
	// Site is nil if no answers are judged.
	Site *answers.Record `json:",omitempty"`
	// NewRoutes is nil unless the deploy had such routes, and came as far as their test.
	NewRoutes *NewRoutesVerdict `json:",omitempty"`
	// Retests names the services whose routes had never worked in the revision that a rollback by hand returns to.
	Retests []string `json:",omitempty"`
	// Cancelled names who did.
	Cancelled string `json:",omitempty"`
	// Before has the settings that the deploy found, and Seen the revisions of the services by their ids. A deploy in progress has both.
	Before *StackSettings    `json:",omitempty"`
	Seen   map[string]uint64 `json:",omitempty"`
	// Abandons has, by the name of the service, the version that a rollback of that service has left.
	Abandons map[string]string `json:",omitempty"`
	// Policies has the backup and standby labels that the deploy found, by the name of the service, until it has handed them all over.
	Policies map[string]map[string]string `json:",omitempty"`
	// DependedOn is the depends_on that the deploy found, until its verdict.
	DependedOn dependson.Graph `json:",omitempty"`
}

// WhenWritten is a condition of steps beside those of projects: the other service has its new spec.
const WhenWritten = "written"

// Step is what a deploy does with one service.
type Step struct {
	project.Progress
	Phase    int
	After    map[string]string `json:",omitempty"` // conditions by the name of the service
	Base     string            `json:",omitempty"` // digest of the spec that the plan saw
	Revision uint64            `json:",omitempty"` // of the service before docker stack deploy wrote it

	// BaseRestarts is the count of forced updates in the spec of which Base is the digest.
	BaseRestarts uint64 `json:",omitempty"`

	Written time.Time `json:",omitzero"`
	Most    int       `json:",omitempty"` // the highest Ready so far
	Patient bool      `json:",omitempty"` // see servicestatus.Status.Patient
	// Footing is how the service stood before the deploy. It is set before the deploy writes or judges a service that it answers for.
	Footing *Footing `json:",omitempty"`
	// Inherited: an earlier deploy that failed has changed the service, and a rollback takes that back too.
	Inherited bool `json:",omitempty"`
	// OtherDirectory says that the new image keeps its database elsewhere in the same mounts, as PostgreSQL's next major version does.
	OtherDirectory bool `json:",omitempty"`
	// Finishes marks a database with a new image, whose update goes on while the deploy is rolled back.
	Finishes bool `json:",omitempty"`
	// Placeholder says that this deploy has reserved the names of the service, if it has any.
	Placeholder bool `json:",omitempty"`
	// FailureAction is what the user said; stored specs have a default there.
	FailureAction string `json:",omitempty"`
	// LostEdit is set if a task has started without an edit of this deploy.
	LostEdit *project.Cause `json:",omitempty"`
	// Mentions is project.Notice.Mentions.
	Mentions []string `json:",omitempty"`
}

// IsStackDeploy reports whether "stack deploy", Docker's or ours, has started the deploy. Scripts expect Docker's behaviour of it.
func (r *Record) IsStackDeploy() bool { return r.Options.Supersede && !r.SupersedeAsked }

func (r *Record) Step(name string) *Step {
	if i := slices.IndexFunc(r.Steps, func(s *Step) bool { return s.Name == name }); i >= 0 {
		return r.Steps[i]
	}
	return nil
}

// HasWritten reports whether the deploy has begun to change services.
func (r *Record) HasWritten() bool {
	return slices.ContainsFunc(r.Steps, func(st *Step) bool { return !st.Written.IsZero() })
}

// Include returns the step of a service, a new one if there is none.
func (r *Record) Include(name string) *Step {
	if r.Step(name) == nil {
		r.Steps = append(r.Steps, &Step{Progress: project.Progress{Name: name, State: project.Waiting}, Phase: PhaseMain})
	}
	return r.Step(name)
}

func (r *Record) Log(format string, args ...any) {
	r.Events = append(r.Events, project.Event{Time: time.Now().UTC(), Message: fmt.Sprintf(format, args...)})
}

// Shown is the record as clients see it.
func (r *Record) Shown() project.Deploy {
	d := r.Deploy
	for _, s := range r.Steps {
		d.Services = append(d.Services, s.Progress)
	}
	return d
}

// Save writes the record, if it is still as it was read.
func (r *Record) Save(tx store.WriteTx) {
	tx.Add(Records.Expect(r.ID, r.Version))
	tx.Add(Records.Put(r.ID, *r))
}

// Load returns a record; nil if there is none.
func Load(tx store.ReadTx, id string) *Record {
	doc := Records.Get(tx, id)
	if doc.Value.Version = doc.Version; doc.Version == 0 {
		return nil
	}
	return &doc.Value
}

func LoadLatest(tx store.ReadTx, name string) *Record {
	return Load(tx, project.ID(name, Stacks.Get(tx, name).Value.Latest()))
}

func NoDeploy(id string) error {
	return errkind.NotFound("deploy %.200q not found: \"skein stack history NAME\" lists those that are kept", id)
}

func ExpectService(svc *store.Service) *api.Change {
	return api.Expecting("service", svc.Id, svc.Meta.GetVersion())
}

// JudgesSite reports whether the verdict on planned steps depends on answers. A rollback's does not. Docker's own command has no plan.
func (r *Record) JudgesSite() bool {
	judged := r.Source == project.FromProject || r.Source == project.FromEnv
	return judged && IsResponsibleForAny(r.Steps)
}

// NewRoutesVerdict is what the tests of a deploy's new routes have shown.
type NewRoutesVerdict struct {
	// Failing names the services none of whose routes has worked. Later deploys test them again.
	Failing []string `json:",omitempty"`
	// Down has what their test requests got.
	Down []answers.Down `json:",omitempty"`
}

// Phases of a deploy. Each begins when those before it are done.
const (
	PhaseBefore = iota // the hooks, and what they depend on
	PhaseMain
	PhaseAfter
	PhasePrune // last: a service that is made again loses its addresses
)

type Collector struct {
	store.ReadTx
	Changes []*api.Change
}

func (c *Collector) Add(changes ...*api.Change) { c.Changes = append(c.Changes, changes...) }

// Protected reports whether the user of a deploy may not change the content of a secret or config.
func Protected(o project.Options, id string) bool {
	return slices.Contains(strings.Fields(o.Protected), id)
}

// Footing is how a service stood when a deploy began.
type Footing struct {
	Wanted int // slots
	NoNode int // slots that had no node, or were about to lose it to a drain
	Nodes  int // nodes that took tasks
	// Failing says that its tasks kept failing, in the version that a rollback would return to: see FailsInFallback.
	Failing bool `json:",omitempty"`
	// Fitted is set once the new version has had all the room that it needs. What it loses after that is not due to its size.
	Fitted bool `json:",omitempty"`
}

// IsBeingDeployed reports whether a deploy of a stack runs.
func IsBeingDeployed(tx store.ReadTx, stack string) bool {
	for _, id := range Active.Names(tx, "") {
		if deployed, _ := project.ParseID(id); deployed == stack {
			return true
		}
	}
	return false
}

// ExpectNoNewDeploy returns the change that refuses its transaction if a deploy of a stack begins before it commits.
func ExpectNoNewDeploy(tx store.ReadTx, stack string) *api.Change {
	return Stacks.Expect(stack, tx.Document(Stacks.ID(stack)).GetMeta().GetVersion())
}
