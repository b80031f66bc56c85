package deploy

import (
	"context"
	"slices"

	"skein/manager/api/project"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/scheduler"
)

// warnOfGlobalPlatforms names the changed global services whose image suits no node. They get no task that could say so.
func (p *planner) warnOfGlobalPlatforms(context.Context) error {
	for _, name := range keys(p.target.Services) {
		spec := p.target.Services[name].Spec
		if spec == nil || spec.Mode.Global == nil || !p.touches(name) {
			continue
		}
		req, err := placement.RequirementsOf(spec)
		if err != nil {
			continue // control has checked the spec
		}

		var nodes []scheduler.Node
		p.view(func(tx store.ReadTx) {
			for _, n := range tx.Nodes() {
				nodes = append(nodes, placement.NodeOf(n))
			}
		})
		if slices.ContainsFunc(nodes, func(n scheduler.Node) bool { return req.MatchesAll(&n) }) {
			continue
		}

		if advice := placement.PlatformAdvice(req, nodes); advice != "" {
			p.noticeAbout(project.Breaks, name, "no node will run it, because "+advice)
		}
	}
	return nil
}
