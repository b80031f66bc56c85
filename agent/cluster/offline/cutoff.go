package offline

import (
	"maps"

	"google.golang.org/protobuf/proto"

	"skein/agent"
	"skein/manager/api"
)

// avoidCutOff returns the table as the node with the index self should use it. A task on the other side of a blocked tunnel counts as
// lost, but only while its service has a ready task on this side: a wrong verdict must not take the last one away.
func avoidCutOff(t agent.Table, self uint32) agent.Table {
	anyCutOff, selfCutOff := false, false
	for _, e := range t.Endpoints {
		anyCutOff = anyCutOff || e.CutOff
		selfCutOff = selfCutOff || e.CutOff && e.NodeIndex == self
	}
	if !anyCutOff {
		return t
	}
	inReach := func(e *api.TaskEndpoint) bool { return e.NodeIndex == self || !selfCutOff && !e.CutOff }
	served := map[string]bool{}
	for _, e := range t.Endpoints {
		if e.State == ready && e.ServiceId != "" && inReach(e) {
			served[e.ServiceId] = true
		}
	}
	t.Endpoints = maps.Clone(t.Endpoints)
	for id, e := range t.Endpoints {
		if e.State == ready && served[e.ServiceId] && !inReach(e) {
			avoided := proto.CloneOf(e)
			avoided.State = lost
			t.Endpoints[id] = avoided
		}
	}
	return t
}
