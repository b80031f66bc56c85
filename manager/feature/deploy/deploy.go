// Package deploy plans changes of stacks, carries them out, and gives each a verdict. A deploy is stored, and every step of it is one
// transaction with its record: any leader can go on with it, and none repeats a step. See DESIGN.md.
package deploy

import (
	"cmp"
	"context"

	"skein/manager/api/endpoint"
	"skein/manager/api/imageowner"
	"skein/manager/api/project"
	"skein/manager/control"
	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/drive"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/store/previewstate"
)

type server struct {
	feature.Env
	control control.Config
	plans   *plan.Maker
	driver  *drive.Driver
	line    line
}

// New returns the feature. Plans are checked by a control server with the given configuration. Without a source, deploys compare no answers.
// Only promotions call isAvailable, with the digest of an image.
func New(env feature.Env, cfg control.Config, source answers.Source, isAvailable func(digest string) bool) feature.Feature {
	s := &server{Env: env, control: cfg, driver: drive.NewDriver(env, cfg.Observer, source), plans: plan.NewMaker(env, cfg, isAvailable)}
	f := feature.Feature{
		Name: "deploys",
		Lead: func(ctx context.Context) error {
			return feature.Each(ctx, s.Store, func(tx store.ReadTx) []string { return ledger.Active.Names(tx, "") }, s.driver.Run)
		},
		Routes: feature.Routes(
			endpoint.Bind(endpoint.GetStack, s.getStack),
			endpoint.BindBody(endpoint.CheckStack, s.checkStack),
			endpoint.BindBody(endpoint.PlanStack, s.planProject),
			endpoint.BindBody(endpoint.ApplyStack, s.applyProject),
			endpoint.BindBody(endpoint.RollBackStack, s.rollBack),
			endpoint.Bind(endpoint.DiffStack, s.diff),
			endpoint.Bind(endpoint.TakeTurn, s.turn),
			endpoint.BindBody(endpoint.LockStack, s.lock),
			endpoint.Bind(endpoint.UnlockStack, s.unlock),
			endpoint.Bind(endpoint.RemoveStack, s.removeStack),
			endpoint.Bind(endpoint.GetRecord, s.getRecord),
			endpoint.Bind(endpoint.GetRelease, s.getRelease),
			endpoint.BindBody(endpoint.ChangeVariables, s.changeVariables),
			endpoint.Bind(endpoint.GetStackFile, s.file),
			endpoint.BindBody(endpoint.SaveStackFile, s.saveFile),
			endpoint.Bind(endpoint.ListDeploys, s.list),
			endpoint.Bind(endpoint.GetDeploy, s.get),
			endpoint.Bind(endpoint.CancelDeploy, s.cancel),
			endpoint.Bind(endpoint.GetVerdict, s.serviceVerdict),
			endpoint.BindBody(endpoint.PlanUpdate, s.planService),
			endpoint.Bind(endpoint.GetBalance, s.balance),
			endpoint.Bind(endpoint.ListMemberSets, s.listMemberSets),
			endpoint.Bind(endpoint.PlanDrain, s.planDrain),
			endpoint.BindBody(endpoint.PlanNodeLabels, s.planNodeLabels),
		),
	}
	f.Routes[project.RouteNotice] = s.notice
	f.Routes[project.RouteStored] = s.stored
	f.Routes[project.RouteSettle] = s.settle
	f.Routes[imageowner.RouteClaim] = s.claimBuild
	f.Routes[imageowner.RouteLookUp] = s.imageOwners
	f.Routes[project.RouteExposed] = s.exposedValues
	for pattern, handler := range f.Routes {
		f.Routes[pattern] = func(ctx context.Context, r feature.Request) (any, error) {
			s.Store.View(func(tx store.ReadTx) { r.Author.Node = cmp.Or(tx.Node(r.Author.Node).GetHostname(), r.Author.Node) })
			return handler(ctx, r)
		}
	}
	return f
}

func (s *server) checkStack(_ context.Context, r feature.Request, c project.Check) (project.Refusals, error) {
	refused := control.Check(c)
	if c.NewEnvFiles.IsEmpty() {
		return refused, nil
	}

	err := s.Store.View(func(tx store.ReadTx) {
		change := &review.Change{Intent: project.IntentDeploy, Stack: r.Ref, User: review.UserOf(tx, r.Author), Cluster: tx, Before: ledger.Capture(tx, r.Ref)}
		_, change.IsPreview = previewstate.Get(tx, r.Ref)
		change.Client.NewEnvFiles = c.NewEnvFiles
		refused.Risks = review.Find(change, review.BeforePlan)
	})
	return refused, err
}

// update commits what f adds, again if it has lost a race. Errors of f are final.
func (s *server) update(ctx context.Context, f func(store.WriteTx) error) error {
	return s.Store.UpdateRetrying(ctx, f)
}
