// This file judges what "skein status" and "skein why" say after a verdict, and that a change lets go of the old tasks when it ends.

package data

import (
	"bytes"
	"context"
	"io"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/diagnose"
	"skein/manager/feature/answers"
	"skein/manager/feature/apps"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/test/lib/tier"
)

const (
	viewsAgree = "7 status, why and the verdict agree"
	holdsEnd   = "8 no hold outlives its change"
)

// healthLooks are the times after a verdict at which somebody asks. They fall before and after the leader's readings of the counts.
var healthLooks = []time.Duration{0, 17 * time.Second, 55 * time.Second}

// lastVerdict is that of a change, for as long as nothing has happened that could change the health of the stack.
type lastVerdict struct {
	project.Deploy
	well  bool // the processes were, when it was given
	looks []time.Duration
}

func newHealthJudge(t *term, source answers.Source) *apps.Judge {
	return &apps.Judge{
		Store:         t.store,
		Counted:       t.proxies.Totals,
		Open:          t.proxies.Open,
		Test:          source.FrontPages(t.store),
		LastKill:      func(string) (time.Time, bool) { return time.Time{}, true },
		FailedLookups: func(string) []string { return nil },
		MetricError:   func(string) error { return nil },
		Log:           func(context.Context, string, string, time.Time) []string { return nil },
		Disk:          func(string) (int64, int64) { return 0, 0 },
		View:          func() apps.LeaderView { return apps.LeaderView{} },
	}
}

// isWell reports whether all replicas serve, on nodes that the leader knows to be in order. The caller has the lock.
func (r *rollouts) isWell(tx store.ReadTx) bool {
	ails := func(n *store.Node) bool { return n.Status.GetState() != "ready" || len(n.Conditions()) > 0 }
	nodesAreWell := time.Since(r.lastFault) > silence && !slices.ContainsFunc(tx.Nodes(), ails)
	return nodesAreWell && r.atRest(tx, web) && r.atRest(tx, worker) && !slices.ContainsFunc(r.serving(web), (*process).failsRequests)
}

// failsEverybody reports whether no process answers well. The caller has the lock.
func (r *rollouts) failsEverybody() bool {
	return !slices.ContainsFunc(r.serving(web), func(p *process) bool { return behaviour(p.image) != answersErrors })
}

func (r *rollouts) judgeHealth() {
	v := &r.verdict
	if len(v.looks) == 0 || time.Since(v.Ended) < v.looks[0] {
		return
	}
	v.looks = v.looks[1:]
	var status []health.App
	if err := r.call("GET /skein/apps", "", nil, &status); err != nil {
		panic(err)
	}
	r.defect.editStatus(status)
	why, err := diagnose.Why(r.ctx, r.apiWith(status), nil, "stack/shop")
	if err != nil {
		panic(err)
	}
	r.defect.editWhy(&why)
	shop := status[0]
	healthy := shop.State == health.Healthy
	r.inspect(func(tx store.ReadTx) {
		r.counts["asked while "+string(shop.State)]++
		if !r.agrees(tx, why, shop.State) {
			r.violate(viewsAgree, "status says %s, and why %s", shop.State, encode(why))
		}
		saidWell := v.State == project.Succeeded || v.State == project.RolledBack
		saidDown := v.State == project.Failed && v.Cause.Service == "shop_web"
		if saidWell && slices.ContainsFunc(shop.Conditions, contradictsSuccess) && v.well && r.isWell(tx) || saidDown && healthy && r.failsEverybody() {
			r.violate(viewsAgree, "%v after the verdict %q, status says %s: %s", time.Since(v.Ended), v.State, shop.State, encode(shop.Conditions))
		}
	})
}

// agrees reports whether "why" names the state, and has findings that fit it. It may report more than "status", but never less: old tasks
// keep an app healthy beside an update or a move that is stuck.
func (r *rollouts) agrees(tx store.ReadTx, why checkup.Answer, state health.State) bool {
	showsIllness := func(f checkup.Finding) bool {
		svc := tx.ServiceByName(strings.TrimPrefix(f.Object, "service "))
		onlyOfHandover := state == health.Healthy && svc != nil && (isUpdating(svc) || r.servesWhileWaiting(tx, svc))
		return f.Severity == checkup.Problem && !onlyOfHandover || f.Check == string(health.Starting)
	}
	return strings.HasPrefix(why.State, string(state)) && slices.ContainsFunc(why.Findings, showsIllness) == (state != health.Healthy)
}

// servesWhileWaiting reports whether some slots of a service wait for a new task, and all of those still serve. The caller has the lock.
func (r *rollouts) servesWhileWaiting(tx store.ReadTx, svc *store.Service) (waits bool) {
	serving := r.serving(strings.TrimPrefix(svc.Name, "shop_"))
	for _, t := range tx.TasksByService(svc.Id) {
		if t.Desired > api.TaskRunning || t.State >= api.TaskRunning {
			continue
		}

		isPredecessor := func(p *process) bool { return p.slot == t.Slot && believedRunning(tx, p) }
		if !slices.ContainsFunc(serving, isPredecessor) {
			return false
		}
		waits = true
	}
	return waits
}

// contradictsSuccess leaves out backups, whose target does not exist in these histories.
func contradictsSuccess(c health.Condition) bool {
	return c.State != health.Healthy && c.Code != health.Backup
}

// apiWith is the part of the API from which "why" explains tasks. It lists no routes, so "why" sends no test request.
func (r *rollouts) apiWith(status []health.App) diagnose.Source {
	array := func(list *api.Objects, err error) ([]byte, error) {
		return slices.Concat([]byte("["), bytes.Join(list.GetJson(), []byte(",")), []byte("]")), err
	}
	get := func(ctx context.Context, address string) ([]byte, error) {
		path, query, _ := strings.Cut(address, "?")
		switch path {
		case "/skein/apps":
			return encode(status), nil
		case "/nodes":
			return array(r.term.control.ListNodes(ctx, &api.ListRequest{}))
		}
		for _, svc := range status[0].Services {
			switch {
			case path == "/services/"+svc.ID:
				object, err := r.term.control.GetService(ctx, &api.GetRequest{Ref: svc.ID})
				return object.GetJson(), err
			case path == "/tasks" && strings.Contains(query, url.QueryEscape(svc.ID)):
				return array(r.term.control.ListTasks(ctx, &api.ListRequest{Filters: map[string]*api.StringList{"service": {Values: []string{svc.ID}}}}))
			}
		}
		if strings.HasPrefix(path, checkup.Path) {
			return nil, errdefs.ErrPermissionDenied // Only admins get the nodes' reports.
		}
		return []byte("null"), nil // All other lists are empty.
	}
	return func(ctx context.Context, address string) (io.ReadCloser, error) {
		body, err := get(ctx, address)
		return io.NopCloser(bytes.NewReader(body)), err
	}
}

// heldServices returns those that keep old tasks for a verdict, by a hold or as a fallback.
func heldServices(tx store.ReadTx) []string {
	return updatestate.Services(tx, func(rules updatestate.Rules) bool { return rules.IsHeld() || rules.KeepsFallback })
}

// judgeHolds runs after each entry of the log. A hold that stayed would keep every later update of its service from completing.
func (r *rollouts) judgeHolds(tx store.ReadTx) {
	held := heldServices(tx)
	if len(held) == 0 {
		return
	}
	r.counts["held"] = 1
	const activeDeploys store.Collection[struct{}] = "deploys-active"
	if len(activeDeploys.Names(tx, ""))+len(answers.Rollouts.Names(tx, "")) == 0 {
		r.violate(holdsEnd, "no change is under way, and the old tasks of %v are held", held)
	}
}

const (
	flatters    defect = "status calls every app healthy"
	findsNone   defect = "why finds nothing"
	seesProblem defect = "why always finds a problem"
)

func (d defect) editStatus(status []health.App) {
	if d == flatters {
		status[0].State = health.Healthy
	}
}

func (d defect) editWhy(why *checkup.Answer) {
	switch d {
	case findsNone:
		why.Findings = nil
	case seesProblem:
		why.Findings = append(why.Findings, checkup.Finding{Severity: checkup.Problem, Object: "service shop_web"})
	}
}

func TestPlantedDefectsOfHealth(t *testing.T) {
	tier.InCI(t)

	const (
		allServe = "seed 1 nodes 2 replicas 2 order default variant tight\n+1s deploy worker good\n+8s traffic web 20"
		// The replica of n1 finds no other node, and does not serve meanwhile.
		oneIsLost = "seed 1 nodes 2 replicas 2 order default variant tight\n+1s reboot n1 999\n+10s deploy worker good\n+8s traffic web 20"
	)
	for _, c := range []struct {
		planted defect
		script  string
	}{
		{flatters, oneIsLost},
		{findsNone, oneIsLost},
		{seesProblem, allServe},
	} {
		t.Run(string(c.planted), func(t *testing.T) {
			s := mustParseScript(t, c.script)
			if !s.breaks(t, c.planted, viewsAgree) || s.breaks(t, "", viewsAgree) {
				t.Errorf("want rule %q broken if, and only if, %s", viewsAgree, c.planted)
			}
		})
	}
}

func mustParseScript(t *testing.T, text string) script {
	t.Helper()
	s, err := parseScript(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}
