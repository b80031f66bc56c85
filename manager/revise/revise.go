// Package revise decides what a service keeps when its spec is replaced. A spec mixes a version of the app with values that outlast
// versions, such as its replicas, backups and passwords. Every writer says what it wants and why, and Revise applies the table in table.go.
//
// Only a Revised spec can be written to the store, so no writer can forget a rule.
package revise

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/oneoff"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/store"
)

// Intent says why a spec is replaced.
type Intent int

// The intents.
const (
	FromFile   Intent = iota // a deploy, also Docker's
	ByHand                   // an update, scaling, a rotation or a change of variables
	BackToGood               // "skein rollback", an automatic rollback or a canary's abort
	Exact                    // Docker's rollback, or that of a service to a numbered revision
	intents
)

// Stage says which part of a change is decided. A deploy writes one service after the other, so it cannot decide all at one time.
type Stage int

// The stages.
const (
	// AtOnce is a change that is decided and written in one transaction.
	AtOnce Stage = iota
	// Choosing shows an earlier version as it would return, so that it can be compared with others. Nothing is written.
	Choosing
	// Planning makes the specs of a deploy, and InTurn writes one of them when its step is due.
	Planning
	InTurn
	// Sending is one request of docker stack deploy. AllSent follows the last one, since only then the whole file is known.
	Sending
	AllSent
)

// Change is what is about to happen to services of one stack, or to one service that is in none.
type Change struct {
	Intent Intent
	Stage  Stage
	Stack  string
	// InForce has the services of the stack as they are. A change by hand or InTurn needs only those that it writes.
	InForce []*store.Service
	Wanted  []Wanted
	// Removed names the services that go, unless they are wanted.
	Removed []string
	// Automatic marks a rollback that follows a failure.
	Automatic bool
	// Credentials are those that a rollback by hand keeps. With nil, earlier specs have their own.
	Credentials *DeployedCredentials
	// Contents has, for the rollback of a stack, the versions to which its own secrets and configs return.
	Contents Settings
	// Deploys is nil for a change of one service, which is no deploy.
	Deploys Deploys
	// FormerPolicies has, by service, backup and standby labels that an unfinished deploy has found and may have removed since.
	FormerPolicies map[string]map[string]string
}

// Deploys is the history of a stack.
type Deploys interface {
	// Specs yields those of all revisions, the newest first.
	Specs() iter.Seq[*swarm.ServiceSpec]
	// FileReplicas returns the replicas in the file that a service was last deployed from.
	FileReplicas(service string) FileReplicas
	// SetMaintenance reports whether the maintenance of a route comes from a file.
	SetMaintenance(service string, r route.Route) bool
}

// Wanted is the spec that a writer asks for. Revise does not change it.
type Wanted struct {
	Spec *swarm.ServiceSpec
	// Settings are, for a rollback, those in force without the changes that it undoes; nil if Spec has them already.
	// InTurn they are those that the plan saw.
	Settings Settings
	// StackRevision says, for a rollback, from when the variables in Spec are; nil if they are up to date.
	StackRevision *uint64
	// VariablesFailed says that the rollback is that of a change of variables.
	VariablesFailed bool
	// UndoesVariables says that a person rolls back a service which has no earlier version, only earlier variables.
	UndoesVariables bool
	// DockerDefaults says that a file gets its replicas whatever was set by hand, and one if it names none.
	DockerDefaults bool
	// Changed says that a file changes the service. It only matters for one that has no replicas.
	Changed bool
	// Mentions is project.Notice.Mentions, for AllSent.
	Mentions []string
}

// Result is what is to be written.
type Result struct {
	// Services are those of Change.Wanted, in their order.
	Services []Revised
	// Heirs are other services of the stack, which take over the protection of a volume or a route. Only their labels change.
	Heirs []Revised
	// Notes are documents that belong into the same transaction.
	Notes    []*api.Change
	Warnings []Warning
	// Kept is set for a change with Credentials.
	Kept KeptCredentials
}

// Warning tells a person where the result is not what they may expect.
type Warning struct {
	About    Value
	Severity project.Severity
	Text     string
}

// Texts returns the text of each warning.
func (r Result) Texts() (texts []string) {
	for _, w := range r.Warnings {
		texts = append(texts, w.Text)
	}
	return texts
}

// Revised is a spec that has passed through Revise.
type Revised struct {
	spec *swarm.ServiceSpec
	// AskedLabels are its labels without a maintenance that was kept; nil if none was. Later deploys tell by them what came from a file.
	AskedLabels map[string]string
}

// Spec returns the spec, which must not be changed.
func (r Revised) Spec() *swarm.ServiceSpec { return r.spec }

// Put gives a record the spec, and returns the change that stores it. The caller may go on to complete the record's other fields.
func (r Revised) Put(rec *api.ServiceRecord) *api.Change {
	rec.Name = r.spec.Name
	rec.SpecJson = encode(r.spec)
	return &api.Change{Kind: &api.Change_PutService{PutService: rec}}
}

// Revise returns the wanted specs with all that they keep of those in force.
func Revise(tx store.ReadTx, change Change) Result {
	r := &revision{Change: change, tx: tx}
	for _, want := range change.Wanted {
		spec := *want.Spec
		spec.Labels = maps.Clone(spec.Labels)
		want.Spec = &spec
		r.drafts = append(r.drafts, &draft{Wanted: want, have: r.inForce(spec.Name)})
	}
	for _, row := range table {
		if keep := row.rules[change.Intent]; keep != nil && slices.Contains(row.stages, change.Stage) {
			r.deciding = row.value
			keep(r)
		}
	}
	for _, d := range r.drafts {
		r.result.Services = append(r.result.Services, Revised{spec: d.Spec, AskedLabels: d.askedLabels})
	}
	for _, heir := range r.heirs {
		if heir.Spec != heir.have.Spec {
			r.result.Heirs = append(r.result.Heirs, Revised{spec: heir.Spec})
		}
	}
	return r.result
}

// OfService returns the change of one service. have is nil for a new one.
func OfService(tx store.ReadTx, intent Intent, have *store.Service, want Wanted) Change {
	change := Change{Intent: intent, Stack: want.Spec.Labels[api.StackLabel], Wanted: []Wanted{want}}
	if have != nil {
		change.Stack = have.Spec.Labels[api.StackLabel]
		change.InForce = []*store.Service{have}
	}
	if change.Stack == "" || intent == ByHand {
		return change
	}
	for _, other := range tx.Services() {
		if other.Name != want.Spec.Name && other.Spec.Labels[api.StackLabel] == change.Stack && !oneoff.Is(other.Spec) {
			change.InForce = append(change.InForce, other)
		}
	}
	return change
}

// revision is one call of Revise.
type revision struct {
	Change
	tx       store.ReadTx
	drafts   []*draft
	heirs    []*draft // see possibleHeirs
	deciding Value
	result   Result
}

// draft is a wanted spec on its way through the table. Rules may change the spec's own fields and its labels, and share all else.
type draft struct {
	Wanted
	have        *store.Service // nil for a new service
	askedLabels map[string]string
}

func (r *revision) inForce(name string) *store.Service {
	for _, svc := range r.InForce {
		if svc.Name == name {
			return svc
		}
	}
	return nil
}

// others returns the services that stay and that nobody has asked to change.
func (r *revision) others() []*store.Service {
	return slices.DeleteFunc(slices.Clone(r.InForce), func(svc *store.Service) bool {
		return hasDraft(r.drafts, svc.Name) || slices.Contains(r.Removed, svc.Name)
	})
}

func hasDraft(drafts []*draft, name string) bool {
	return slices.ContainsFunc(drafts, func(d *draft) bool { return d.Spec.Name == name })
}

func (r *revision) say(severity project.Severity, format string, args ...any) {
	r.result.Warnings = append(r.result.Warnings, Warning{About: r.deciding, Severity: severity, Text: fmt.Sprintf(format, args...)})
}

// RunsWhenWritten reports whether a spec is that of a job without a schedule. No rollback of a stack writes those.
func RunsWhenWritten(spec *swarm.ServiceSpec) bool { return store.IsJob(spec) && !cronjob.Is(spec) }

// specsOf yields the specs that a service has had, the newest first.
func specsOf(tx store.ReadTx, svc *store.Service) iter.Seq[*swarm.ServiceSpec] {
	return func(yield func(*swarm.ServiceSpec) bool) {
		tx.Revisions(svc.Id, func(r *api.Revision) bool { return yield(decode(r.SpecJson)) })
	}
}

func encode(spec *swarm.ServiceSpec) []byte {
	specJSON, _ := json.Marshal(spec) // The types of the API are JSON types.
	return specJSON
}

func decode(specJSON []byte) *swarm.ServiceSpec {
	var spec swarm.ServiceSpec
	_ = json.Unmarshal(specJSON, &spec) // A manager has encoded it.
	return &spec
}
