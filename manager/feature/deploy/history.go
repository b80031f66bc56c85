package deploy

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/feature"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/manager/store/dependson"
	"skein/manager/store/versions"
	"skein/runtime/errkind"
)

const (
	keptRevisions = 20 // of a stack, and its last good one
	keptRemoved   = 20 // stacks without services
)

// history returns the deploys of a stack, the newest first.
func history(tx store.ReadTx, name string) (list []*record) {
	for _, n := range slices.Backward(stacks.Get(tx, name).Value.Revisions) {
		list = append(list, load(tx, project.ID(name, n)))
	}
	return list
}

func forget(tx store.WriteTx, id string) {
	tx.Add(records.Delete(id))
	tx.Add(revisions.Delete(id))
	tx.Add(sources.Delete(id))
}

// trimHistory makes room for one more revision, and returns those that stay.
func trimHistory(tx store.WriteTx, name string) (kept []uint64) {
	list := history(tx, name)
	good := slices.IndexFunc(list, (*record).isGood)
	// Changes of variables and updates by hand go by the files of an earlier deploy.
	withFiles, _ := appvars.FindSource(tx, name, appvars.AfterAllRevisions)

	// That deploy can outlast a rollback from it, and would then look like a good version again.
	var abandoning []uint64
	filesAt := slices.IndexFunc(list, func(rec *record) bool { return rec.ID == withFiles })
	if filesAt >= keptRevisions-1 && slices.ContainsFunc(list[:filesAt], (*record).isRollbackByHand) {
		abandoning = revisionsThatAbandon(tx, list[filesAt])
	}

	for i, rec := range slices.Backward(list) {
		if i < keptRevisions-1 || i == good || i == filesAt || slices.Contains(abandoning, rec.Revision) {
			kept = append(kept, rec.Revision)
		} else {
			forget(tx, rec.ID)
		}
	}
	return kept
}

// forgetRemoved bounds the histories of stacks that are gone, as those of a stack for each branch.
func forgetRemoved(tx store.WriteTx) {
	inUse := map[string]bool{}
	for _, svc := range tx.Services() {
		inUse[svc.Spec.Labels[api.StackLabel]] = true
	}
	var gone []store.Document[stack]
	for _, name := range stacks.Names(tx, "") {
		_ = store.Try(func() { // one that does not decode stays, and is no matter of this deploy
			d := stacks.Get(tx, name)
			// A variable may be the only copy of the password of a database whose volume is still there.
			hasVariables := len(appvars.Stacks.Get(tx, name).Value.Own.Values()) > 0
			if !inUse[name] && !hasVariables && d.Value.Lock == nil && active.Get(tx, project.ID(name, d.Value.latest())).Version == 0 {
				gone = append(gone, d)
			}
		})
	}
	slices.SortFunc(gone, func(a, b store.Document[stack]) int { return cmp.Compare(b.Version, a.Version) })
	for _, d := range gone[min(len(gone), keptRemoved):] {
		if historyProtectsVolume(tx, d.Name) {
			continue
		}
		forgetStack(tx, d)
		forgetUnset(tx, d.Name)
	}
}

// forgetUnset drops the notes of a stack's unset variables with its history, since they count in its revisions.
func forgetUnset(tx store.WriteTx, name string) {
	doc := appvars.Stacks.Get(tx, name)
	if doc.Version == 0 {
		return
	}
	tx.Add(appvars.Stacks.Expect(name, doc.Version))
	if previews := doc.Value.Previews; len(previews.Values()) > 0 {
		tx.Add(appvars.Stacks.Put(name, appvars.Stack{Previews: previews}))
	} else {
		tx.Add(appvars.Stacks.Delete(name))
	}
}

func forgetStack(tx store.WriteTx, d store.Document[stack]) {
	for _, n := range d.Value.Revisions {
		forget(tx, project.ID(d.Name, n))
	}
	tx.Add(stacks.Expect(d.Name, d.Version), stacks.Delete(d.Name), fallbacks.Delete(d.Name), appvars.Remembered.Delete(d.Name))
	tx.Add(revise.RoutesInTransit.Delete(d.Name))
	tx.Add(dependson.Stacks.Delete(d.Name))
	versions.ForgetStack(tx, d.Name)
}

// Forget deletes the history and the variables of a stack. A deploy in progress ends where it is.
func Forget(tx store.WriteTx, name string) {
	if tx.Document(appvars.Stacks.ID(name)) != nil {
		tx.Add(appvars.Stacks.Delete(name), appvars.Remembered.Delete(name))
	}
	if last := loadLatest(tx, name); last != nil {
		last.dropPlan(tx)
		last.endForce(tx)
		tx.Add(active.Delete(last.ID))
	}
	if d := stacks.Get(tx, name); d.Version != 0 {
		forgetStack(tx, d)
	}
}

// adopt makes a stack that is older than its history the first revision, and returns the revisions there are.
func adopt(tx store.WriteTx, name string, current revision, now time.Time) []uint64 {
	if len(current.Services) == 0 {
		return nil
	}
	rec := record{Deploy: project.Deploy{ID: project.ID(name, 1), Stack: name, Revision: 1, Source: project.FromCluster, Started: now, Ended: now}}
	rec.State = project.Succeeded
	rec.save(tx)
	tx.Add(revisions.Put(rec.ID, current))
	return []uint64{1}
}

func loadRevision(tx store.ReadTx, name string, n uint64) (revision, error) {
	doc := revisions.Get(tx, project.ID(name, n))
	if doc.Version != 0 {
		return doc.Value, nil
	}
	if update := unstoredUpdate(tx, project.ID(name, n)); update.record != nil {
		return update.content, nil
	}
	return revision{}, noRevision(name, n)
}

func noRevision(name string, n uint64) error {
	return errkind.NotFound("stack %.200q has no revision %d: \"skein stack history\" lists those that are kept", name, n)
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

	var a, b revision
	var hidden *redact.Values
	var files map[string]file
	err := s.Store.View(func(tx store.ReadTx) {
		files = storedFiles(tx, r.Ref)
		hidden = appvars.ConfidentialInSpecs(tx, r.Ref, nil, nil)
		appvars.AddPublic(tx, r.Ref, hidden)
		st := stacks.Get(tx, r.Ref).Value
		for _, update := range slices.Backward(unstoredUpdates(tx, r.Ref)) {
			st.Revisions = append(st.Revisions, update.Revision)
		}
		to = cmp.Or(to, st.latest(), 1)
		if i := slices.Index(st.Revisions, to); from == 0 && i > 0 {
			from = st.Revisions[i-1]
		}
		b, errTo = loadRevision(tx, r.Ref, to)
		if isPlanned {
			a, errFrom = stackFoundBy(tx, r.Ref, to, b)
		} else if from != 0 {
			a, errFrom = loadRevision(tx, r.Ref, from)
		}
	})
	if err != nil {
		return nil, err
	}
	changes := compare(a, b)
	summarize(changes, a, b, files, valuesToHide(r, hidden))
	return changes, cmp.Or(errFrom, errTo)
}

func (s *server) rollBack(ctx context.Context, r feature.Request, body project.Rollback) (_ any, err error) {
	if err := checkOptions(r.Ref, body.Options); err != nil {
		return nil, err
	}
	var req *request
	undecodable := s.Store.View(func(tx store.ReadTx) { req, body.To, err = earlier(tx, r.Ref, body.To) })
	if err := cmp.Or(undecodable, err); err != nil {
		return nil, err
	}
	if err := s.checkImagesOfRollback(ctx, req); err != nil {
		return nil, err
	}
	req.author, req.Options = r.Author, body.Options
	req.claimedBy = ClaimOf(r)
	req.Message = cmp.Or(req.Message, fmt.Sprint("rollback to revision ", body.To))
	if r.Query.Has("plan") {
		return s.showPlan(ctx, r, req)
	}
	return s.apply(ctx, req)
}

// earlier returns the request that brings a revision back, and its number.
func earlier(tx store.ReadTx, name string, n uint64) (*request, uint64, error) {
	points := returnPoints(tx, name)
	if n == 0 {
		if n = previousGood(points, capture(tx, name)); n == 0 {
			return nil, 0, noEarlierRevision(name, points)
		}
	}
	i := slices.IndexFunc(points, func(p returnPoint) bool { return p.Revision == n })
	if i < 0 || points[i].content.Services == nil { // docker stack deploy has no content while it is sending
		return nil, 0, noRevision(name, n)
	}
	rev := points[i].content
	req := &request{Project: project.Project{Prune: true}, intent: project.IntentRollback, stack: name, earlier: &rev, settings: points[i].settings, returnsTo: points[i]}
	for _, service := range keys(rev.Services) {
		if svc := rev.Services[service]; !runsWhenWritten(svc.Spec) {
			auth := base64.URLEncoding.EncodeToString([]byte(cmp.Or(string(svc.Auth), noAuth)))
			spec := rev.byNames(service)
			spec.Labels = svc.asked() // a maintenance of that time does not come back
			req.Services = append(req.Services, project.Service{Spec: *spec, DependsOn: svc.DependsOn, RegistryAuth: auth})
			req.verified = append(req.verified, api.ImagesOf(svc.Spec)...) // when it was deployed
		}
	}
	for _, id := range keys(rev.Networks) {
		if nw := rev.Networks[id]; nw.Labels[api.StackLabel] == name && tx.NetworkByName(nw.Name) == nil {
			req.Networks = append(req.Networks, nw)
		}
	}
	if err := req.includeRemovedData(tx); err != nil {
		return nil, 0, err
	}
	return req, n, nil
}

// noEarlierRevision also names the secrets that a rollback keeps, since they may be all that the last deploy has changed.
func noEarlierRevision(stack string, points []returnPoint) error {
	text := fmt.Sprintf(`stack %.200q has no earlier good revision: "skein stack history" lists those that --to takes`, stack)
	for _, point := range points {
		if point.isGood() && len(point.keptSecrets) > 0 {
			return errkind.NotFound("%s; %s", text, strings.Join(point.keptSecrets, "; "))
		}
	}
	return errkind.NotFound("%s", text)
}

// checked stands for what agent/api/access sees of the cluster: the stack, and the objects that a rollback would make again.
func checked(current revision, req *request) string {
	if req != nil && req.intent == project.IntentRollback {
		return digest(current, req.Networks, req.Secrets, req.Configs)
	}
	return digest(current)
}

// stored answers agent/api/access.
func (s *server) stored(_ context.Context, r feature.Request) (any, error) {
	to, err := number(r, "to")
	var out project.Stored
	var req *request
	undecodable := s.Store.View(func(tx store.ReadTx) {
		current := capture(tx, r.Ref)
		for _, svc := range current.Services {
			out.Specs = append(out.Specs, *svc.Spec)
		}
		ours := func(id string) bool { return current.Data[id].Name != "" }
		for _, svc := range tx.Services() {
			if current.Services[svc.Name].Spec == nil && slices.ContainsFunc(store.DependencyIDs(svc.Spec), ours) {
				out.Outside = append(out.Outside, *svc.Spec)
			}
		}
		if last := loadLatest(tx, r.Ref); last != nil && last.Author == r.Author.String() {
			fallback := withoutUnproven(tx, lastGood(tx, last, current))
			for _, name := range differing(fallback, current) {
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
		out.Digest = checked(current, req)
		describeBackups(tx, r.Ref, &out)
	})
	if req != nil {
		out.Target = &req.Project
	}
	return out, cmp.Or(undecodable, err)
}
