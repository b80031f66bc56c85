package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api/memberset"
	"skein/manager/api/project"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// warnOfMissingMembers runs before the forecast, in which every task that has a node becomes healthy.
func (p *planner) warnOfMissingMembers(context.Context) error {
	if p.Force {
		return nil
	}
	p.view(func(tx store.ReadTx) {
		for _, st := range p.rec.Steps {
			have, want := tx.ServiceByName(st.Name), p.target.Services[st.Name].Spec
			if have == nil || want == nil || want.Labels[memberset.Label] == "" || !lineage.ReplacesTasks(have.Spec, want) {
				continue
			}
			set, _ := orchestrator.MemberSetOf(tx, have, time.Now())
			for _, m := range set.Members {
				if hold := set.Holds(m); m.ServiceID == have.Id && hold != nil && hold.Lasts() {
					p.Event(project.Warns, "%s: the healthy members are replaced only once it is back, unless you deploy with --force", hold.Cause())
				}
			}
		}
	})
	return nil
}

// warnOfSharedNodes names the members that are on one node after the forecast.
func (p *planner) warnOfSharedNodes(context.Context) error {
	p.view(func(tx store.ReadTx) {
		planned := func(m memberset.Member) bool { return p.rec.Step(tx.Service(m.ServiceID).Name) != nil }
		for _, set := range orchestrator.MemberSets(tx, time.Now()) {
			if !slices.ContainsFunc(set.Members, planned) {
				continue
			}
			for _, m := range set.Members {
				if names := namesOn(set, m.NodeID); m.NodeID != "" && len(names) > 1 {
					p.warn(fmt.Sprintf(`members %s of set %s share node %s, and would fail together: move a member's volume to a free node with "skein volume mv --live"; `+
						"a member without a volume moves at its next update", strings.Join(names, " and "), set.Name, m.Node))
				}
			}
		}
	})
	return nil
}

func namesOn(set memberset.Set, nodeID string) (names []string) {
	for _, m := range set.Members {
		if m.NodeID == nodeID {
			names = append(names, m.Name)
		}
	}
	return names
}
