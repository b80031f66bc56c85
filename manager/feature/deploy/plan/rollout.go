package plan

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/feature/routes"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// describeRollout says in one line how running tasks are replaced, and which paths get test requests. It runs after planTasks.
func (p *planner) describeRollout(context.Context) error {
	if p.Intent == project.IntentOneService || !p.rec.JudgesSite() {
		return nil
	}
	p.view(func(tx store.ReadTx) {
		byOrder := map[string][]string{}
		for _, c := range p.plan.Changes {
			if svc := tx.ServiceByName(c.Name); svc != nil && !svc.Job() && slices.ContainsFunc(c.Tasks, replacesTask) {
				order := p.describeOrder(tx, svc, c)
				byOrder[order] = append(byOrder[order], c.Name)
			}
		}
		var parts []string
		for _, order := range ledger.SortedKeys(byOrder) {
			parts = append(parts, strings.Join(byOrder[order], ", ")+" "+order)
		}
		if paths := p.testedPaths(tx); len(parts) > 0 && len(paths) > 0 {
			parts = append(parts, "test requests: GET "+strings.Join(paths, ", "))
		}
		p.plan.Rollout = strings.Join(parts, "; ")
	})
	return nil
}

func replacesTask(t project.TaskChange) bool {
	return t.Action == project.Restart || t.Action == project.Move
}

func (p *planner) describeOrder(tx store.ReadTx, svc *store.Service, c project.Change) string {
	want := p.target.Services[svc.Name]
	canary, _ := rollout.Parse(want.Spec.Labels) // control has checked them
	config := orchestrator.UpdateConfigOf(want.Spec)
	var replaced uint64
	for _, t := range c.Tasks {
		if replacesTask(t) {
			replaced += uint64(t.Count)
		}
	}
	inTurns := config.Parallelism > 0 && replaced > config.Parallelism
	stopsFirst := c.StopFirst || !orchestrator.StartsFirst(tx, svc)
	switch {
	case canary != nil:
		return "start-first, two versions side by side until the new one is promoted"
	case stopsFirst && inTurns:
		return "stop-first, two versions side by side until the last task is replaced"
	case stopsFirst:
		return "stop-first, one version at a time"
	case !want.Rules.KeepsFallback:
		return "start-first, two versions side by side until the last task is replaced"
	case inTurns:
		return fmt.Sprint("start-first, two versions side by side for at least ", max(config.Monitor, config.Delay))
	}
	return fmt.Sprint("start-first, two versions side by side for about ", config.Monitor)
}

// testedPaths leaves out the routes that the deploy adds: only one that answered before is asked again.
func (p *planner) testedPaths(tx store.ReadTx) (paths []string) {
	change := review.FinishedChange(p.Stack, p.rec.Steps)
	existed := map[string]bool{}
	for _, svc := range p.before.Services {
		for _, r := range route.OfSpec(svc.Spec) {
			existed[r.String()] = true
		}
	}
	for _, name := range ledger.SortedKeys(p.before.Services, p.target.Services) {
		svc := tx.ServiceByName(name)
		if svc == nil || !route.IsRouted(svc.Spec) || !change.Judges(tx, svc) {
			continue
		}
		testable, nodes := routes.TestTargets(tx, svc.Id)
		for _, r := range testable {
			if existed[r.String()] && len(nodes) > 0 {
				paths = append(paths, r.Host+cmp.Or(r.Path, "/"))
			}
		}
	}
	return paths
}
