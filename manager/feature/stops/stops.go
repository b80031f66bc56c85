// Package stops stops a stack and starts it again. See DESIGN.md.
package stops

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/oneoff"
	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/store/stopstate"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

type server struct {
	feature.Env
	isRestoring func(stack string) bool
}

// New returns the feature. isRestoring reports whether a backup is being restored into a stack.
func New(env feature.Env, isRestoring func(stack string) bool) feature.Feature {
	s := &server{Env: env, isRestoring: isRestoring}

	return feature.Feature{
		Name: "stops",
		Lead: func(ctx context.Context) error { return feature.Each(ctx, s.Store, underWay, s.advance) },
		Routes: feature.Routes(
			endpoint.Bind(endpoint.StopStack, s.stop),
			endpoint.Bind(endpoint.StartStack, s.start),
			endpoint.Bind(endpoint.GetStopProgress, s.progress),
		),
	}
}

func (s *server) stop(ctx context.Context, r feature.Request) (project.StopProgress, error) {
	isRestoring := s.isRestoring(r.Ref)
	err := s.change(ctx, r.Ref, func(tx store.WriteTx, rec *stopstate.Record) error {
		services := servicesOf(tx, r.Ref)
		if len(services) == 0 || stopstate.OfStack(tx, r.Ref) != nil {
			return nil
		}
		if isRestoring {
			return errkind.Conflict("a backup is being restored into stack %s: stop it when that has ended", r.Ref)
		}
		if err := checkAtRest(tx, r.Ref, services); err != nil {
			return err
		}

		author := r.Author
		author.Node = cmp.Or(tx.Node(author.Node).GetHostname(), author.Node)

		// What an unfinished start still holds stays held.
		held := slices.DeleteFunc(rec.Held, func(id string) bool { return tx.Service(id) == nil })
		*rec = stopstate.Record{Stop: project.Stop{By: cmp.Or(deploy.ClaimOf(r), author.String()), Since: time.Now().UTC()}, Held: held, HeldSince: rec.HeldSince}
		if len(held) == 0 {
			rec.HeldSince = rec.Since
		}

		for _, svc := range services {
			rec.Stopped = append(rec.Stopped, svc.Id)
		}
		return nil
	})
	if err != nil {
		return project.StopProgress{}, err
	}
	return s.progress(ctx, r)
}

// checkAtRest refuses a stack whose version is not settled, and has the transaction refused if it changes meanwhile.
func checkAtRest(tx store.WriteTx, stack string, services []*store.Service) error {
	if err := deploy.Locked(tx, stack); err != nil {
		return err
	}
	if ledger.Busy(tx, stack) {
		return errkind.Conflict(`stack %s is being deployed: wait for that with "skein deploy attach %[1]s", or end it with "skein deploy cancel %[1]s"`, stack)
	}
	if _, isPreview := previewstate.Get(tx, stack); isPreview {
		return errkind.Conflict(`stack %s is a preview, which sleeps and expires by itself: "skein preview rm" removes it`, stack)
	}

	for _, svc := range services {
		state := swarm.UpdateState(svc.UpdateStatus.GetState())
		if state == swarm.UpdateStateUpdating || state == swarm.UpdateStateRollbackStarted {
			return errkind.Conflict(`service %s is being updated: stop stack %s when that has ended; "skein why %[1]s" says what it waits for`, svc.Name, stack)
		}
		tx.Add(api.Expecting("service", svc.Id, svc.Meta.GetVersion()))
	}

	tx.Add(deploy.ExpectNone(tx, stack))
	return nil
}

func (s *server) start(ctx context.Context, r feature.Request) (project.StopProgress, error) {
	err := s.change(ctx, r.Ref, func(tx store.WriteTx, rec *stopstate.Record) error {
		if len(rec.Stopped) == 0 {
			return nil
		}

		// Another stack may have taken over a database meanwhile.
		started := map[string]*swarm.ServiceSpec{}
		for _, svc := range servicesOf(tx, r.Ref) {
			if !svc.Job() {
				started[svc.Name] = svc.Spec
			}
		}
		if err := volumes.CheckServers(tx, placement.Fits, started); err != nil {
			return err
		}

		removeOneOffs(tx, rec)
		rec.Stopped = nil
		rec.Started = time.Now().UTC()
		return nil
	})
	if err != nil {
		return project.StopProgress{}, err
	}
	return s.progress(ctx, r)
}

// removeOneOffs removes the one-off commands that the stop has ended. Like any unfinished job, they would run again from their beginning.
func removeOneOffs(tx store.WriteTx, rec *stopstate.Record) {
	for _, id := range rec.Stopped {
		if svc := tx.Service(id); svc != nil && oneoff.Is(svc.Spec) {
			tx.Add(&api.Change{Kind: &api.Change_DeleteService{DeleteService: id}})
		}
	}
	rec.Held = slices.DeleteFunc(rec.Held, func(id string) bool { return tx.Service(id) == nil || oneoff.Is(tx.Service(id).Spec) })
}

// change writes what edit makes of a stack's record, and tries again if another write has come first.
func (s *server) change(ctx context.Context, stack string, edit func(store.WriteTx, *stopstate.Record) error) error {
	return s.Store.UpdateRetrying(ctx, func(tx store.WriteTx) error {
		doc := stopstate.Records.Get(tx, stack)
		refused := edit(tx, &doc.Value)

		if !reflect.DeepEqual(doc, stopstate.Records.Get(tx, stack)) {
			tx.Add(stopstate.Records.Expect(stack, doc.Version), stopstate.Records.Put(stack, doc.Value))
		}
		return refused
	})
}

// servicesOf returns those of a stack, sorted by name.
func servicesOf(tx store.ReadTx, stack string) (services []*store.Service) {
	for _, svc := range tx.Services() {
		if stack != "" && svc.Spec.Labels[api.StackLabel] == stack {
			services = append(services, svc)
		}
	}

	slices.SortFunc(services, func(a, b *store.Service) int { return cmp.Compare(a.Name, b.Name) })
	return services
}
