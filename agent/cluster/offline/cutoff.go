package offline

import (
	"google.golang.org/protobuf/proto"

	"skein/agent"
	"skein/manager/api"
)

// newlyCutOff returns how many more endpoints are cut off in now than in before. It is negative if there are fewer.
func newlyCutOff(before, now agent.Tables) int {
	more := 0
	count := func(before, now agent.Table) {
		for c := range now.Endpoints.Since(before.Endpoints) {
			if c.Old.GetCutOff() {
				more--
			}
			if c.New.GetCutOff() {
				more++
			}
		}
	}
	count(before.Mesh, now.Mesh)
	for id, table := range now.Networks {
		count(before.Networks[id], table)
	}
	for id, table := range before.Networks {
		if _, kept := now.Networks[id]; !kept {
			count(table, agent.Table{})
		}
	}
	return more
}

// avoidCutOff returns the table as the node with the index self should use it. A task on the other side of a blocked tunnel counts as
// lost, but only while its service has a ready task on this side: a wrong verdict must not take the last one away.
func avoidCutOff(t agent.Table, self uint32) agent.Table {
	anyCutOff, selfCutOff := false, false
	for e := range t.Endpoints.Values() {
		anyCutOff = anyCutOff || e.CutOff
		selfCutOff = selfCutOff || e.CutOff && e.NodeIndex == self
	}
	if !anyCutOff {
		return t
	}
	inReach := func(e *api.TaskEndpoint) bool { return e.NodeIndex == self || !selfCutOff && !e.CutOff }
	served := map[string]bool{}
	for e := range t.Endpoints.Values() {
		if e.State == ready && e.ServiceId != "" && inReach(e) {
			served[e.ServiceId] = true
		}
	}
	for id, e := range t.Endpoints.All() {
		if e.State == ready && served[e.ServiceId] && !inReach(e) {
			avoided := proto.CloneOf(e)
			avoided.State = lost
			t.Endpoints = t.Endpoints.With(id, avoided)
		}
	}
	return t
}
