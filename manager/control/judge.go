package control

import (
	"context"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

// BeginJudging adds to the transaction of an update what has it judged. rec is the record that replaces old.
type BeginJudging = func(tx store.WriteTx, old *store.Service, rec *api.ServiceRecord)

// UpdateJudge has the responses of a site judge the updates that no deploy makes.
type UpdateJudge interface {
	// Update asks the site of a service how it responds, and then runs write, which may have to be repeated.
	Update(ctx context.Context, r *api.UpdateRequest, spec *swarm.ServiceSpec, write func(BeginJudging) error) error
	// AwaitVerdict holds Docker's progress display up while it would end too early. It fails if the update has been rolled back.
	AwaitVerdict(ctx context.Context, serviceRef string) (isStillOpen bool, _ error)
}

// SetJudge must come before the server serves. Without a judge, as in a plan, updates go by their tasks alone.
func (s *Server) SetJudge(judge UpdateJudge) { s.judge = judge }

// writeJudged is write for an update. spec is nil for a rollback, which is never judged.
func (s *Server) writeJudged(ctx context.Context, r *api.UpdateRequest, spec *swarm.ServiceSpec, f func(store.WriteTx, BeginJudging) error) error {
	write := func(begin BeginJudging) error {
		return s.write(ctx, func(tx store.WriteTx) error { return f(tx, begin) })
	}

	if s.judge == nil || spec == nil {
		return write(func(store.WriteTx, *store.Service, *api.ServiceRecord) {})
	}
	return s.judge.Update(ctx, r, spec, write)
}

// awaitVerdict does nothing unless a list of tasks is for Docker's progress display, the one user of the filter _up-to-date.
func (s *Server) awaitVerdict(ctx context.Context, f filters) (isStillOpen bool, _ error) {
	if s.judge == nil || !f.on("_up-to-date") || len(f["service"]) != 1 {
		return false, nil
	}
	return s.judge.AwaitVerdict(ctx, f["service"][0])
}
