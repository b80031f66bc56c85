package placement

import (
	"cmp"
	"slices"
	"strings"

	"skein/manager/api/checkup"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/reason"
	"skein/scheduler"
)

// explanation is why tasks get no node: a text, and an encoded reason.
type explanation struct{ text, code string }

// codes leaves out the rules by which a node takes no task of the service at all.
var codes = map[scheduler.Rule]reason.Code{
	scheduler.LacksCPU:        reason.NoCPU,
	scheduler.LacksMemory:     reason.NoMemory,
	scheduler.LacksGeneric:    reason.NoResource,
	scheduler.PortTaken:       reason.NoHostPort,
	scheduler.TooManyReplicas: reason.MaxReplicas,
	scheduler.OtherPlatform:   reason.NoPlatform,
	scheduler.LacksPlugin:     reason.NoPlugin,
}

// explain has the code of what the most suitable nodes lack, which the scheduler names first.
func explain(g *scheduler.Group, list []scheduler.Refusal) explanation {
	why := reason.Reason{Code: reason.NoNode}
	for _, r := range list {
		if code, ok := codes[r.Rule]; ok {
			why = code.About(r.Name)
			break
		}
	}
	text := scheduler.Describe(g, list)
	if slices.ContainsFunc(list, func(r scheduler.Refusal) bool {
		return r.Rule == scheduler.LacksPlugin && r.Name == checkup.MemoryPlugin
	}) {
		text = strings.TrimSuffix(text, ")") + "; a memory limit needs the memory cgroup controller: " + checkup.EnableMemoryController + ", or remove the limit)"
	}
	return explanation{text, why.Encode()}
}

// why adds to the scheduler's refusal what binds the group to a node.
func (g *group) why(view store.ReadTx, r explanation) explanation {
	if g.err != nil {
		return explanation{"no suitable node (" + g.err.Error() + ")", cmp.Or(reason.Of(g.err), reason.Reason{Code: reason.NoNode}).Encode()}
	}
	if r.text == "" || g.home == "" && (!g.shares.Exists() || g.Node == "") {
		return r
	}
	n, why := view.Node(g.Node), reason.Decode(r.code)
	why.Volume, why.Node = g.home, cmp.Or(n.GetHostname(), g.Node)
	bound := "its volume group " + g.shares.Name() + " runs on node " + why.Node
	if g.home != "" {
		bound = "volume " + g.home + " of this task lives on node " + why.Node + " and would be empty elsewhere"
		if why.Code != reason.NoPlatform { // That needs another image, and the data can stay.
			bound += ": " + volumes.Open(view, nil).WaysOut(g.home, n)
		}
	}
	return explanation{strings.TrimSuffix(r.text, ")") + "; " + bound + ")", why.Encode()}
}
