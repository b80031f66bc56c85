package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/rollout"
	"skein/manager/control"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/headroom"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/canarystate"
	"skein/manager/store/previewstate"
	"skein/manager/store/stopstate"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// maxPlannedNodes bounds the slots of a deploy whose nodes are stored. The others are placed like any task.
const maxPlannedNodes = 5000

// Request is a project, or an earlier revision as one.
type Request struct {
	project.Project
	Intent   project.Intent
	Stack    string
	Author   api.Author
	Verified []string             // images
	Earlier  *ledger.Revision     // of a rollback
	Settings ledger.StackSettings // that the rollback leaves

	Client project.Review
	// KnowsGate is false for a caller of the API that has sent no review, and so has no flag to allow anything.
	KnowsGate bool

	ClaimedBy string             // see project.ClaimHeader
	ReturnsTo ledger.ReturnPoint // of a rollback
	Variables *Variables         // that the deploy rolls out

	// Restoration is set for a rollback to the revision that an automatic rollback has restored already.
	Restoration *ledger.Restoration
}

// planner makes one plan, on a copy of the cluster.
type planner struct {
	*Request
	cluster *forecast.Cluster
	writes  *recorder
	control *control.Server

	plan           project.Plan
	states         []stateNotice
	hidden         *redact.Values // in notices; nil until runParts has ended
	rec            *ledger.Record
	before, target ledger.Revision
	prepare        []*api.Change // of networks, secrets and configs
	fields         map[string][]project.Field
	relabelled     map[string]ledger.Service // as they were sent, if only the deployer's label differs
	placeholderIDs map[string]string         // by name

	isPreview bool
	facts     review.Facts   // for the gate
	risks     []project.Risk // that it has found

	paths volumes.ProjectPaths // with the binds of the request
	past  []ledger.Revision    // see pastRevisions; only for a request with binds

	// knownFiles is what files returns, kept up to date while binds are planned: to read it decodes all secrets of the cluster.
	// The secrets that this plan creates have no id here.
	knownFiles map[string]File

	packedSearch packedSearch
	unsearched   error // refuses the deploy, but not its plan: see noteUnsearched

	room   placement.Room    // the measurements by which tasks were placed
	growth []headroom.Growth // of the services that have tasks already

	promoted    map[string]project.Build // by the key of the service: see takeBuilds
	isAvailable func(digest string) bool

	variablesVersion uint64 // of the variables in force, as the plan saw them
	supplied         supplied
}

// recorder is a store for package control that keeps changes instead of committing them.
type recorder struct {
	*store.Store
	changes []*api.Change
}

func (r *recorder) Update(_ context.Context, f func(store.WriteTx) error) (_ uint64, err error) {
	undecodable := r.View(func(tx store.ReadTx) {
		w := &ledger.Collector{ReadTx: tx}
		err = f(w)
		r.changes = w.Changes
	})
	return 0, cmp.Or(undecodable, err)
}

// Alone is the group of managers of a copy, which is always current.
type Alone struct{ control.Managers }

func (Alone) Linearize(context.Context) error { return nil }

// plan changes nothing. Its error is what the cluster would refuse.
func (m *Maker) plan(ctx context.Context, req *Request) (*planner, error) {
	p, err := m.planOnCopy(ctx, req)
	if err != nil {
		return nil, err
	}
	if err := m.checkMetricHosts(ctx, req); err != nil {
		return nil, err
	}
	if err := m.searchPackedFiles(ctx, p); err != nil {
		return nil, err
	}
	return p, nil
}

// planOnCopy is the part of plan that runs for one request at a time.
func (m *Maker) planOnCopy(ctx context.Context, req *Request) (*planner, error) {
	var stopped error
	undecodable := m.Store.View(func(tx store.ReadTx) { stopped = stopstate.Refuse(tx, req.Stack) })
	if err := cmp.Or(undecodable, stopped); err != nil {
		return nil, err
	}

	room := m.roomFor(ctx, req)
	release, err := m.TakeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer release()

	cluster, err := forecast.Copy(m.Store, time.Now())
	if err != nil {
		return nil, err
	}
	cluster.Placement.Assume(room)
	p := &planner{Request: req, room: room, cluster: cluster, writes: &recorder{Store: cluster.Store}, fields: map[string][]project.Field{}}
	p.isAvailable = m.isAvailable
	cfg := m.control
	cfg.Headroom = nil // The plan has one warning for all services.
	cfg.CallerChecksServers = true
	cfg.AskForAddedFiles = nil
	cfg.Store, cfg.Managers, cfg.Logger = p.writes, Alone{cfg.Managers}, slog.New(slog.DiscardHandler)
	p.control, p.plan = control.New(cfg), project.Plan{Stack: req.Stack, Changes: []project.Change{}}
	undecodable = store.Try(func() { err = p.run(ctx) })
	if err := cmp.Or(undecodable, err); err != nil {
		return nil, err
	}
	return p, nil
}

// view reads the copy of the cluster. A document that does not decode ends the whole plan.
func (p *planner) view(f func(store.ReadTx)) {
	if err := p.cluster.View(f); err != nil {
		store.Abort(err)
	}
}

// read returns one value from the copy of the cluster.
func (p *planner) read[T any](get func(store.ReadTx) T) (value T) {
	p.view(func(tx store.ReadTx) { value = get(tx) })
	return value
}

func (p *planner) run(ctx context.Context) error {
	req := p.Request
	p.view(func(tx store.ReadTx) {
		p.before = ledger.Capture(tx, req.Stack)
		_, p.isPreview = previewstate.Get(tx, req.Stack)
	})
	if req.Checked != "" && req.Checked != Checked(p.before, req) {
		return ErrChanged(req.Stack)
	}
	p.rec = &ledger.Record{Deploy: project.Deploy{Stack: req.Stack, Source: project.FromProject, Author: req.Author.String()}, Options: req.Options}
	p.rec.ClaimedBy = req.ClaimedBy
	p.rec.SupersedeAsked = req.Supersede && req.Intent != project.IntentStackDeploy
	if req.Intent == project.IntentRollback {
		p.rec.Source = project.FromRollback
	}
	if req.Client.BeforeBuilds {
		return p.runParts(ctx, p.planBinds)
	}

	parts := []func(context.Context) error{
		p.planPromotion,

		// These read the copy before the plan writes to it.
		p.warnOfFailingServices, p.noteWrittenData, p.noteFailover,

		p.setPlaceholdersAside,
		p.planVariables, p.planPreview, p.planMaskingHooks, p.planNetworks, p.planData, p.pinChangedData,
		p.aboutData(p.planBinds), p.recordStorage, p.recordReturn, p.planServices, p.checkDatabaseServers, p.noteOtherDirectories,
		p.keepWhatFilesSaid, p.planFiles, p.discardUnneededData, p.checkPreviewCredentials, p.noteSharedCredentials,

		// These see the target, and the services and tasks as they still are.
		p.remark(review.GlobalConstraints), p.warnOfMissingMembers, p.remark(review.NetworkMoves), p.noteServing,

		p.planTasks,

		p.warnOfSharedNodes, p.remark(review.NameClashes), p.aboutData(p.planBackups), p.aboutData(p.planVolumes),
		p.remark(review.Sockets), p.remark(review.Exposures), p.remark(review.OpenPreviews),
		p.warnOfMovedTags, p.describeExposure, p.warnOfEmptyRollback, p.warnOfKeptSecrets, p.warnOfKeptDatabases, p.planRouteRetests,
		p.remark(review.EndedFailover), p.remark(review.UnreachableTargets), p.remark(review.DockerRootBinds), p.remark(review.RunningOneOffs), p.describeRollout,
	}
	if err := p.runParts(ctx, parts...); err != nil {
		return err
	}
	p.rankNotices()
	p.plan.Digest = p.read(p.digest)
	return nil
}

// runParts runs all that changes the copy or the request. The values to hide are then final, so they are collected only once:
// that decodes the source of each kept revision.
func (p *planner) runParts(ctx context.Context, parts ...func(context.Context) error) error {
	for _, part := range parts {
		if err := part(ctx); err != nil {
			return err
		}
	}
	p.hidden = p.read(p.confidential)
	return nil
}

func ErrChanged(stack string) error {
	return errkind.Conflict("stack %s: the cluster has changed since the plan was made, or the project has: nothing was changed; make a new plan", stack)
}

// digest covers what the plan shows and what it does not: whole specs, and contents. With the cluster's key in it, a digest in a log of a
// build does not help to guess a secret.
func (p *planner) digest(tx store.ReadTx) string {
	return ledger.Digest(tx.Cluster().GetCaKeyPem(), p.plan.Changes, review.CreatedEmpty(p.plan.Volumes), p.target.Objects(), p.Networks, p.Secrets, p.Configs)
}

// planTasks writes the services to the copy in the order of the deploy, and notes what becomes of their tasks.
func (p *planner) planTasks(ctx context.Context) error {
	waves, gaps, err := order(p.rec, p.before, p.target)
	if err != nil {
		return err
	}
	p.facts.Gaps = gaps
	ids, before := map[string]string{}, map[string]forecast.Tasks{}
	p.view(func(tx store.ReadTx) {
		for _, st := range p.rec.Steps {
			if ids[st.Name] = p.target.Services[st.Name].ID; st.Action == project.Remove {
				ids[st.Name] = p.before.Services[st.Name].ID
			}
			before[st.Name] = forecast.TasksOf(tx, ids[st.Name])
		}
	})

	expected := map[string]*swarm.ServiceSpec{}
	for name, svc := range p.target.Services {
		if svc.Spec != nil {
			expected[name] = svc.Spec
		}
	}
	p.cluster.Placement.Expect(expected)

	for _, wave := range waves {
		if err := p.simulate(ctx, wave, ids); errors.Is(err, forecast.ErrTooLong) {
			p.Event(project.Warns, "%v", err)
		} else if err != nil {
			return err
		}
	}
	room := maxPlannedNodes
	p.view(func(tx store.ReadTx) {
		for _, st := range p.rec.Steps {
			if st.Action == "" {
				continue
			}
			after := forecast.TasksOf(tx, ids[st.Name])
			tasks, nodes := forecast.Compare(tx, before[st.Name], after)
			p.noteGrowth(tx, ids[st.Name], before[st.Name], after)
			p.plan.Changes = append(p.plan.Changes, project.Change{
				Kind: ledger.KindService, Name: st.Name, Action: st.Action, Fields: p.shownFields(st.Name, st.Action), Tasks: tasks, Batch: p.target.Services[st.Name].Pace.LargestBatch,
				StopFirst:    p.cluster.StopFirst[ids[st.Name]],
				AlreadyUnfit: forecast.AlreadyUnfit(tx, before[st.Name], after),
			})
			if stopsEarly(tasks, len(after)) {
				p.Event(project.Warns, "the update of service %s stops at the tasks that do not fit: later ones are not listed", st.Name)
			}
			if svc, ok := p.target.Services[st.Name]; ok && len(nodes) <= room {
				svc.Nodes, room = nodes, room-len(nodes)
				p.target.Services[st.Name] = svc
			}
		}
	})
	for _, name := range ledger.SortedKeys(p.cluster.Preempted) {
		which := "service " + name
		if p.Checked != "" && ids[name] == "" {
			which = "another stack"
		}
		p.Event(project.Warns, "%d tasks of %s have a lower priority and end to make room", p.cluster.Preempted[name], which)
	}
	return nil
}

// stopsEarly reports whether an update gets stuck at a task that does not fit before it has reached all slots.
func stopsEarly(tasks []project.TaskChange, slots int) bool {
	reached := 0
	for _, t := range tasks {
		if t.Action != project.Remove {
			reached += t.Count
		}
	}
	isStuck := slices.ContainsFunc(tasks, func(t project.TaskChange) bool { return t.Unfit != "" && t.Action == project.Restart })
	return isStuck && reached < slots
}

func (p *planner) simulate(ctx context.Context, wave []*ledger.Step, ids map[string]string) error {
	var changed []string
	for _, st := range wave {
		if st.Action == "" {
			continue
		}
		svc := p.target.Services[st.Name]
		if svc.Spec != nil {
			svc.Spec = p.withoutCanary(svc)
		}
		_, err := p.cluster.Update(ctx, func(tx store.WriteTx) error {
			ledger.ForceMembers(tx, svc) // the plan lists all that will happen in the end, and is the same with --force
			p.rec.Write(tx, st, svc)
			return nil
		})
		if err != nil {
			return about(ledger.KindService, st.Name, err)
		}
		changed = append(changed, ids[st.Name])
	}
	if changed == nil {
		return nil
	}
	return p.cluster.Settle(ctx, changed)
}

// withoutCanary replaces a canary or blue/green update by a rolling one that needs room in the same way: the copy has no traffic to judge by.
func (p *planner) withoutCanary(svc ledger.Service) *swarm.ServiceSpec {
	settings, _ := rollout.Parse(svc.Spec.Labels) // control has checked them
	if settings == nil || p.Intent == project.IntentRollback {
		return svc.Spec
	}
	spec := ledger.Clone(svc.Spec)
	spec.Labels[rollout.LabelCanary], spec.Labels[rollout.LabelBlueGreen] = "off", "off"
	p.view(func(tx store.ReadTx) {
		last := canarystate.State{Target: slices.Max(settings.Steps)}
		spec.UpdateConfig = &swarm.UpdateConfig{Parallelism: uint64(last.Tasks(adjusted.ReplicasOf(tx, svc.ID, spec))), Order: swarm.UpdateOrderStartFirst}
	})
	p.cluster.Together[svc.ID] = true
	return spec
}

// about names the object in an error that does not.
func about(kind, name string, err error) error {
	if err == nil || strings.Contains(err.Error(), kind+" "+name) {
		return err
	}
	return fmt.Errorf("%s %.200s: %w", kind, name, err)
}
