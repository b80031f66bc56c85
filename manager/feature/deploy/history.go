package deploy

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/runtime/errkind"
)

// Forget deletes the history and the variables of a stack. A deploy in progress ends where it is.
func Forget(tx store.WriteTx, name string) {
	if tx.Document(appvars.Stacks.ID(name)) != nil {
		tx.Add(appvars.Stacks.Delete(name), appvars.Remembered.Delete(name))
	}
	if last := ledger.LoadLatest(tx, name); last != nil {
		last.DropPlan(tx)
		last.EndForce(tx)
		tx.Add(ledger.Active.Delete(last.ID))
	}
	if d := ledger.Stacks.Get(tx, name); d.Version != 0 {
		ledger.ForgetStack(tx, d)
	}
}

// number reads a parameter of the query; 0 without it.
func number(r feature.Request, key string) (uint64, error) {
	n, err := strconv.ParseUint(cmp.Or(r.Query.Get(key), "0"), 10, 64)
	if err != nil {
		return 0, errkind.Invalid("invalid value for %q: want a number", key)
	}
	return n, nil
}

func (s *server) diff(_ context.Context, r feature.Request) ([]project.Change, error) {
	from, errFrom := number(r, "from")
	to, errTo := number(r, "to")
	if err := cmp.Or(errFrom, errTo); err != nil {
		return nil, err
	}
	isPlanned := r.Query.Get(project.PlannedQuery) == "true"
	if isPlanned && from != 0 {
		return nil, errkind.Invalid(`"planned" compares a revision with the stack as its deploy found it, so it does not go with "from"`)
	}

	var a, b ledger.Revision
	var hidden *redact.Values
	var files map[string]plan.File
	var history []*ledger.Record
	err := s.Store.View(func(tx store.ReadTx) {
		files = plan.StoredFiles(tx, r.Ref)
		history = ledger.History(tx, r.Ref)
		hidden = appvars.ConfidentialInSpecs(tx, r.Ref, nil, nil)
		appvars.AddPublic(tx, r.Ref, hidden)
		st := ledger.Stacks.Get(tx, r.Ref).Value
		for _, update := range slices.Backward(ledger.UnstoredUpdates(tx, r.Ref)) {
			st.Revisions = append(st.Revisions, update.Revision)
		}
		to = cmp.Or(to, st.Latest(), 1)
		if i := slices.Index(st.Revisions, to); from == 0 && i > 0 {
			from = st.Revisions[i-1]
		}
		b, errTo = ledger.LoadRevision(tx, r.Ref, to)
		if isPlanned {
			a, errFrom = stackFoundBy(tx, r.Ref, to, b)
		} else if from != 0 {
			a, errFrom = ledger.LoadRevision(tx, r.Ref, from)
		}
	})
	if err != nil {
		return nil, err
	}
	changes := ledger.Compare(a, b)
	plan.Summarize(changes, a, b, files, plan.ValuesToHide(r, hidden))
	plan.SummarizeFailureActions(changes, plan.Version{Revision: a, History: upTo(history, from)}, plan.Version{Revision: b, History: upTo(history, to)})
	return changes, cmp.Or(errFrom, errTo)
}

// upTo returns the deploys of a history that are no later than a revision.
func upTo(history []*ledger.Record, revision uint64) []*ledger.Record {
	return slices.DeleteFunc(slices.Clone(history), func(rec *ledger.Record) bool { return rec.Revision > revision })
}

func (s *server) rollBack(ctx context.Context, r feature.Request, body project.Rollback) (_ any, err error) {
	if err := checkOptions(r.Ref, body.Options); err != nil {
		return nil, err
	}
	var req *plan.Request
	undecodable := s.Store.View(func(tx store.ReadTx) { req, body.To, err = earlier(tx, r.Ref, body.To) })
	if err := cmp.Or(undecodable, err); err != nil {
		return nil, err
	}
	if err := s.checkImagesOfRollback(ctx, req); err != nil {
		return nil, err
	}
	req.Author, req.Options = r.Author, body.Options
	req.ClaimedBy = ClaimOf(r)
	req.Message = cmp.Or(req.Message, fmt.Sprint("rollback to revision ", body.To))
	if r.Query.Has("plan") {
		return s.plans.Show(ctx, r, req)
	}
	return s.apply(ctx, req)
}

// earlier returns the request that brings a revision back, and its number.
func earlier(tx store.ReadTx, name string, n uint64) (*plan.Request, uint64, error) {
	points := ledger.ReturnPoints(tx, name)
	current := ledger.Capture(tx, name)
	restoration := ledger.FindRestoration(tx, points, current)
	if n == 0 && restoration != nil {
		n = restoration.Revision
	}
	if n == 0 {
		if n = ledger.PreviousGood(points, current); n == 0 {
			return nil, 0, noEarlierRevision(name, points)
		}
	}

	i := slices.IndexFunc(points, func(p ledger.ReturnPoint) bool { return p.Revision == n })
	if i < 0 || points[i].Content.Services == nil { // docker stack deploy has no content while it is sending
		return nil, 0, ledger.NoRevision(name, n)
	}
	rev := points[i].Content
	req := &plan.Request{Project: project.Project{Prune: true}, Intent: project.IntentRollback, Stack: name, Earlier: &rev, Settings: points[i].Settings, ReturnsTo: points[i]}
	if restoration != nil && restoration.Revision == n { // also by number, which is how a deployer's request arrives
		req.Restoration = restoration
	}
	for _, service := range ledger.SortedKeys(rev.Services) {
		if svc := rev.Services[service]; !ledger.RunsWhenWritten(svc.Spec) {
			auth := base64.URLEncoding.EncodeToString([]byte(cmp.Or(string(svc.Auth), ledger.NoAuth)))
			spec := rev.ByNames(service)
			spec.Labels = svc.Asked() // a maintenance of that time does not come back
			req.Services = append(req.Services, project.Service{Spec: *spec, DependsOn: svc.DependsOn, RegistryAuth: auth})
			req.Verified = append(req.Verified, api.ImagesOf(svc.Spec)...) // when it was deployed
		}
	}
	for _, id := range ledger.SortedKeys(rev.Networks) {
		if nw := rev.Networks[id]; nw.Labels[api.StackLabel] == name && tx.NetworkByName(nw.Name) == nil {
			req.Networks = append(req.Networks, nw)
		}
	}
	if err := req.IncludeRemovedData(tx); err != nil {
		return nil, 0, err
	}
	return req, n, nil
}

// noEarlierRevision also names the secrets that a rollback keeps, since they may be all that the last deploy has changed.
func noEarlierRevision(stack string, points []ledger.ReturnPoint) error {
	text := fmt.Sprintf(`stack %.200q has no earlier good revision: "skein stack history" lists those that --to takes`, stack)
	for _, point := range points {
		if point.IsGood() && len(point.KeptSecrets) > 0 {
			return errkind.NotFound("%s; %s", text, strings.Join(point.KeptSecrets, "; "))
		}
	}
	return errkind.NotFound("%s", text)
}

// stored answers agent/api/access.
func (s *server) stored(_ context.Context, r feature.Request) (any, error) {
	to, err := number(r, "to")
	var out project.Stored
	var req *plan.Request
	undecodable := s.Store.View(func(tx store.ReadTx) {
		current := ledger.Capture(tx, r.Ref)
		for _, svc := range current.Services {
			out.Specs = append(out.Specs, *svc.Spec)
		}
		ours := func(id string) bool { return current.Data[id].Name != "" }
		for _, svc := range tx.Services() {
			if current.Services[svc.Name].Spec == nil && slices.ContainsFunc(store.DependencyIDs(svc.Spec), ours) {
				out.Outside = append(out.Outside, *svc.Spec)
			}
		}
		if last := ledger.LoadLatest(tx, r.Ref); last != nil && last.Author == r.Author.String() {
			fallback := ledger.WithoutUnproven(tx, ledger.LastGood(tx, last, current))
			for _, name := range ledger.Differing(fallback, current) {
				if spec := fallback.Services[name].Spec; spec != nil {
					out.Fallback = append(out.Fallback, *spec)
				}
			}
		}
		if err == nil && r.Query.Has("to") {
			req, out.To, err = earlier(tx, r.Ref, to)
		}
		switch {
		case r.Query.Has("cancel"):
			out.Return = returnOfCancel(tx, r.Query.Get("cancel"), r.Author)
		case r.Query.Has("abort"):
			out.Return = returnOfAbort(tx, r.Query.Get("abort"))
		}
		out.Digest = plan.Checked(current, req)
		plan.DescribeBackups(tx, r.Ref, &out)
	})
	if req != nil {
		out.Target = &req.Project
	}
	return out, cmp.Or(undecodable, err)
}
