package deploy

import (
	"context"
	"fmt"
	"slices"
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
	stacks    store.Collection[stack]    = "stacks"
	fallbacks store.Collection[revision] = "stack-fallbacks" // what the newest deploy returns to if it fails

	// By the id of the deploy.
	records   store.Collection[record]   = appvars.DeployRecords
	revisions store.Collection[revision] = "deploy-revisions"
	active    store.Collection[struct{}] = "deploys-active"
)

type stack struct {
	Revisions []uint64      // those that are kept, ascending
	Lock      *project.Lock `json:",omitempty"`
	Notify    []string      `json:",omitempty"`
	// PurgedAt is the newest revision at the last "stack rm -v". Until the next deploy, the stack holds no volume of another.
	PurgedAt uint64 `json:",omitempty"`
}

func (s stack) latest() uint64 {
	if len(s.Revisions) == 0 {
		return 0
	}
	return s.Revisions[len(s.Revisions)-1]
}

// record is a deploy with all that the next leader needs to go on with it.
type record struct {
	project.Deploy
	Options  project.Options
	Steps    []*step   // each after those that it waits for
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
	NewRoutes *newRoutesVerdict `json:",omitempty"`
	// Retests names the services whose routes had never worked in the revision that a rollback by hand returns to.
	Retests []string `json:",omitempty"`
	// Cancelled names who did.
	Cancelled string `json:",omitempty"`
	// Before has the settings that the deploy found, and Seen the revisions of the services by their ids. A deploy in progress has both.
	Before *stackSettings    `json:",omitempty"`
	Seen   map[string]uint64 `json:",omitempty"`
	// Abandons has, by the name of the service, the version that a rollback of that service has left.
	Abandons map[string]string `json:",omitempty"`
	// Policies has the backup and standby labels that the deploy found, by the name of the service, until it has handed them all over.
	Policies map[string]map[string]string `json:",omitempty"`
	// DependedOn is the depends_on that the deploy found, until its verdict.
	DependedOn dependson.Graph `json:",omitempty"`
}

// written is a condition of steps beside those of projects: the other service has its new spec.
const written = "written"

// step is what a deploy does with one service.
type step struct {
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
	Footing *footing `json:",omitempty"`
	// Inherited: an earlier deploy that failed has changed the service, and a rollback takes that back too.
	Inherited bool `json:",omitempty"`
	// Placeholder says that this deploy has reserved the names of the service, if it has any.
	Placeholder bool `json:",omitempty"`
	// FailureAction is what the user said; stored specs have a default there.
	FailureAction string `json:",omitempty"`
	// LostEdit is set if a task has started without an edit of this deploy.
	LostEdit *project.Cause `json:",omitempty"`
	// Mentions is project.Notice.Mentions.
	Mentions []string `json:",omitempty"`
}

// isStackDeploy reports whether "stack deploy", Docker's or ours, has started the deploy. Scripts expect Docker's behaviour of it.
func (r *record) isStackDeploy() bool { return r.Options.Supersede && !r.SupersedeAsked }

func (r *record) step(name string) *step {
	if i := slices.IndexFunc(r.Steps, func(s *step) bool { return s.Name == name }); i >= 0 {
		return r.Steps[i]
	}
	return nil
}

// include returns the step of a service, a new one if there is none.
func (r *record) include(name string) *step {
	if r.step(name) == nil {
		r.Steps = append(r.Steps, &step{Progress: project.Progress{Name: name, State: project.Waiting}, Phase: phaseMain})
	}
	return r.step(name)
}

func (r *record) log(format string, args ...any) {
	r.Events = append(r.Events, project.Event{Time: time.Now().UTC(), Message: fmt.Sprintf(format, args...)})
}

// shown is the record as clients see it.
func (r *record) shown() project.Deploy {
	d := r.Deploy
	for _, s := range r.Steps {
		d.Services = append(d.Services, s.Progress)
	}
	return d
}

// save writes the record, if it is still as it was read.
func (r *record) save(tx store.WriteTx) {
	tx.Add(records.Expect(r.ID, r.Version))
	tx.Add(records.Put(r.ID, *r))
}

// load returns a record; nil if there is none.
func load(tx store.ReadTx, id string) *record {
	doc := records.Get(tx, id)
	if doc.Value.Version = doc.Version; doc.Version == 0 {
		return nil
	}
	return &doc.Value
}

func loadLatest(tx store.ReadTx, name string) *record {
	return load(tx, project.ID(name, stacks.Get(tx, name).Value.latest()))
}

func noDeploy(id string) error {
	return errkind.NotFound("deploy %.200q not found: \"skein stack history NAME\" lists those that are kept", id)
}

func expectService(svc *store.Service) *api.Change {
	return api.Expecting("service", svc.Id, svc.Meta.GetVersion())
}

// maxAttempts bounds the rounds of a deploy or a removal that decides anew after each refusal.
const maxAttempts = 20

// update commits what f adds, again if it has lost a race. Errors of f are final.
func (s *server) update(ctx context.Context, f func(store.WriteTx) error) error {
	return s.Store.UpdateRetrying(ctx, f)
}
