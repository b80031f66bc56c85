package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Rule is the filter that refuses a node.
type Rule uint8

// The rules, in the order of an explanation.
const (
	fits Rule = iota
	LacksCPU
	LacksMemory
	LacksGeneric
	PortTaken
	TooManyReplicas
	IsDown
	IsUnknown
	IsTooOld
	IsDrained
	IsPaused
	OtherPlatform
	LacksPlugin
	Violates
)

// refusal checks every hard rule in the order of meaning: a node that is down is not said to lack memory.
func (s *Scheduler) refusal(i int32, req *Requirements, ofService int32) Rule {
	n := &s.nodes[i]
	switch n.State {
	case Down:
		return IsDown
	case Unknown:
		if n.TooOld {
			return IsTooOld
		}
		return IsUnknown
	case Drained:
		return IsDrained
	case Paused:
		return IsPaused
	}
	for _, c := range req.Constraints {
		if !c.Matches(n) {
			return Violates
		}
	}
	switch {
	case !req.runsOn(n):
		return OtherPlatform
	case !req.hasPlugins(n):
		return LacksPlugin
	}
	return s.lacking(i, req, ofService)
}

// lacking checks what depends on the other tasks of a node: resources, ports, replicas of the service.
func (s *Scheduler) lacking(i int32, req *Requirements, ofService int32) Rule {
	switch room := &s.room[i]; {
	case req.Reserve.NanoCPUs > 0 && req.Reserve.NanoCPUs > room.NanoCPUs:
		return LacksCPU
	case req.Reserve.MemoryBytes > 0 && req.Reserve.MemoryBytes > room.MemoryBytes:
		return LacksMemory
	case req.MaxPerNode > 0 && int(ofService) >= req.MaxPerNode:
		return TooManyReplicas
	}
	for _, c := range req.Generic {
		if s.generic[genericKey{i, c.Kind}] < c.N {
			return LacksGeneric
		}
	}
	for _, p := range req.Ports {
		if s.ports[portKey{i, p}] > 0 {
			return PortTaken
		}
	}
	return fits
}

// Refusal is what some nodes refuse a group for.
type Refusal struct {
	Rule   Rule
	Name   string // of the generic resource, port ("80/tcp"), constraint or plugin
	Amount int64  // what the group asks for: NanoCPUs, bytes, generic resources, or the most replicas on a node
	Nodes  int
}

// Fits reports whether one more task of the group could be placed on the node.
func (s *Scheduler) Fits(g *Group, node int32) bool {
	return node >= 0 && s.nodes[node].ID != "" && (g.Node == "" || g.Node == s.nodes[node].ID) &&
		s.refusal(node, g.Req, s.service(g.Service).againstLimit(node)) == fits
}

// Refusals tells, for a group that did not fit, what the nodes refused it for. There are none if it has no node to ask.
func (s *Scheduler) Refusals(g *Group) []Refusal {
	counts := map[Refusal]int{}
	sv := s.service(g.Service)
	for i := range s.nodes {
		if s.nodes[i].ID == "" || (g.Node != "" && s.nodes[i].ID != g.Node) {
			continue
		}
		if r := s.refusal(int32(i), g.Req, sv.againstLimit(int32(i))); r != fits {
			counts[s.detail(int32(i), r, g.Req)]++
		}
	}
	var list []Refusal
	for r, n := range counts {
		r.Nodes = n
		list = append(list, r)
	}
	slices.SortFunc(list, func(a, b Refusal) int { return cmp.Or(cmp.Compare(a.Rule, b.Rule), cmp.Compare(a.Name, b.Name)) })
	return list
}

// Explain is Describe of the group's Refusals.
func (s *Scheduler) Explain(g *Group) string { return Describe(g, s.Refusals(g)) }

// Describe says a group's refusals to people, in numbers.
func Describe(g *Group, list []Refusal) string {
	if len(list) == 0 {
		if g.Node != "" {
			return "no suitable node (node " + g.Node + " is gone)"
		}
		return "no suitable node (the cluster has no node)"
	}
	parts := make([]string, len(list))
	for i, r := range list {
		parts[i] = r.sentence()
	}
	return "no suitable node (" + strings.Join(parts, "; ") + ")"
}

// detail names what a node lacks.
func (s *Scheduler) detail(i int32, r Rule, req *Requirements) Refusal {
	switch r {
	case LacksCPU:
		return Refusal{Rule: r, Amount: req.Reserve.NanoCPUs}
	case LacksMemory:
		return Refusal{Rule: r, Amount: req.Reserve.MemoryBytes}
	case LacksGeneric:
		for _, c := range req.Generic {
			if s.generic[genericKey{i, c.Kind}] < c.N {
				return Refusal{Rule: r, Name: c.Kind, Amount: c.N}
			}
		}
	case TooManyReplicas:
		return Refusal{Rule: r, Amount: int64(req.MaxPerNode)}
	case PortTaken:
		for _, p := range req.Ports {
			if s.ports[portKey{i, p}] > 0 {
				return Refusal{Rule: r, Name: fmt.Sprintf("%d/%s", p.Number, p.Protocol)}
			}
		}
	case Violates:
		for _, c := range req.Constraints {
			if !c.Matches(&s.nodes[i]) {
				return Refusal{Rule: r, Name: c.String()}
			}
		}
	case LacksPlugin:
		return Refusal{Rule: r, Name: req.missingPlugin(&s.nodes[i])}
	}
	return Refusal{Rule: r}
}

func byteText(n int64) string {
	for _, u := range []struct {
		size int64
		name string
	}{{1 << 40, "TiB"}, {1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}} {
		if n >= u.size {
			return strconv.FormatFloat(float64(n)/float64(u.size), 'g', 4, 64) + " " + u.name
		}
	}
	return strconv.FormatInt(n, 10) + " B"
}

// sentence says a refusal. Where swarm has words for it, they are swarm's, and the detail follows.
func (r Refusal) sentence() string {
	nodes := strconv.Itoa(r.Nodes) + " nodes"
	if r.Nodes == 1 {
		nodes = "1 node"
	}
	switch r.Rule {
	case LacksCPU:
		return "insufficient resources on " + nodes + ": " + strconv.FormatFloat(float64(r.Amount)/1e9, 'g', -1, 64) + " CPU"
	case LacksMemory:
		return "insufficient resources on " + nodes + ": " + byteText(r.Amount) + " memory"
	case LacksGeneric:
		return fmt.Sprintf("insufficient resources on %s: %d %s", nodes, r.Amount, r.Name)
	case PortTaken:
		return "host-mode port already in use on " + nodes + ": " + r.Name
	case TooManyReplicas:
		return fmt.Sprintf("max replicas per node limit exceed on %s: %d", nodes, r.Amount)
	case IsDown:
		return nodes + " not available for new tasks: down"
	case IsUnknown:
		return nodes + " not available for new tasks: not heard of yet"
	case IsTooOld:
		return nodes + " not available for new tasks: too old"
	case IsDrained:
		return nodes + " not available for new tasks: drained"
	case IsPaused:
		return nodes + " not available for new tasks: paused"
	case OtherPlatform:
		return "unsupported platform on " + nodes
	case LacksPlugin:
		return "missing plugin on " + nodes + ": " + r.Name
	}
	return "scheduling constraints not satisfied on " + nodes + ": " + r.Name
}
