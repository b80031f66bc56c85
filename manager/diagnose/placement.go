package diagnose

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/printable"
	"skein/runtime/reason"
	"skein/scheduler"
)

// unplaced explains count tasks that wait for a node.
func (s *service) unplaced(t api.Task, count int) Finding {
	why, nodes := t.Reason, s.eligible()
	if why.Code == reason.VolumesApart {
		fix := run("skein volume mv --from {} {} {}", why.Node, why.Volume, why.Other).WithNote("Scale the services that use it to 0 first.")
		return problem("volume", fix, "its volume group needs one node, but has volumes on %s and %s", why.Node, why.Other)
	}
	if why.Node != "" {
		others := where(nodes, available)
		nodes = where(nodes, func(n swarm.Node) bool { return hostname(n) == why.Node })
		if why.Volume != "" && len(nodes) == 0 && len(others) > 0 {
			fix := run("skein volume mv --from {} {} {}", why.Node, why.Volume, s.ref(others[0]))
			return problem("volume", fix, "volume %s is on node %s, which the constraints exclude", why.Volume, why.Node)
		}
	} else if n, bound := s.byID[t.NodeID]; bound {
		nodes = []swarm.Node{n}
	}
	usable := where(nodes, available)
	if why.Code == reason.NetworkIsFull {
		fix := s.update("--replicas {}", max(0, len(s.slots)-count)).WithNote("Or move the service to a network with a larger subnet.")
		return problem("network-full", fix, "a network has no address left for %d of %d tasks", count, len(s.slots))
	}
	if len(usable) == 0 || len(usable) < len(nodes) && (why.Code == reason.MaxReplicas || why.Code == reason.NoHostPort || why.Code == reason.MembersApart) {
		return s.noNode(nodes)
	}
	switch why.Code {
	case reason.NoCPU, reason.NoMemory:
		if why.Name != "" {
			fix := s.update("--update-order stop-first").WithNote("The replica is down while it restarts.")
			return problem("no-room-beside", fix, "no node has room for the new task while the old one runs")
		}
		return s.noRoom(t, usable, why.Code, count)
	case reason.NoResource:
		fix := s.update("--generic-resource-rm {}", why.Name).WithNote("If it needs them, start the daemon of a node that has them with --node-generic-resource.")
		return problem("generic-resource", fix, "each task reserves more of %s than a suitable node (%d) has free", why.Name, len(usable))
	case reason.NoHostPort:
		return problem("host-port", s.republish(why.Name), "host port %s is taken by another task on every suitable node (%d)", why.Name, len(usable))
	case reason.MaxReplicas:
		limit := int(orZero(t.Spec.Placement).MaxReplicas)
		fix := s.update("--replicas-max-per-node {}", max((len(s.slots)+len(usable)-1)/len(usable), limit+1))
		return problem("max-replicas", fix, "%d replicas do not fit with at most %d on each suitable node (%d)", len(s.slots), limit, len(usable))
	case reason.MembersApart:
		return s.noNodeApart(why.Name, len(usable))
	case reason.NoPlatform:
		var have []string
		for _, p := range orZero(t.Spec.Placement).Platforms {
			have = append(have, p.OS+"/"+p.Architecture)
		}
		return s.wrongPlatform(usable[0], strings.Join(have, ", "))
	case reason.NoPlugin:
		if why.Name == checkup.MemoryPlugin {
			fix := s.update("--limit-memory 0").WithNote("To keep the limit, on %s %s.", hostname(usable[0]), checkup.EnableMemoryController)
			return problem("cgroups", fix, "it has a memory limit, and node %s has no memory cgroup controller", hostname(usable[0]))
		}
		return problem("plugin", restart(hostname(usable[0])).WithNote("Install the plugin there first."), "no suitable node has the plugin %s", why.Name)
	}
	return problem("pending", Fix{}, "%d of %d tasks wait for a node", count, len(s.slots))
}

func (s *service) constraints() []string { return orZero(s.Spec.TaskTemplate.Placement).Constraints }

// unmet returns the constraints that a node fails, as the spec has them.
func (s *service) unmet(n swarm.Node) []string {
	d := n.Description
	node := &scheduler.Node{
		ID: n.ID, Hostname: d.Hostname, Role: string(n.Spec.Role), Addr: n.Status.Addr, Labels: n.Spec.Labels, EngineLabels: d.Engine.Labels,
		Platform: scheduler.Platform{OS: d.Platform.OS, Arch: d.Platform.Architecture},
	}
	return where(s.constraints(), func(text string) bool {
		c, err := scheduler.ParseConstraint(text)
		return err != nil || !c.Matches(node)
	})
}

func (s *service) eligible() []swarm.Node {
	return where(s.nodes, func(n swarm.Node) bool { return len(s.unmet(n)) == 0 })
}

// noNode explains that one of the eligible nodes takes no tasks, or that there is none.
func (s *service) noNode(eligible []swarm.Node) Finding {
	usable := where(s.nodes, available)
	if len(eligible) == 0 && len(usable) == 0 {
		eligible = s.nodes
	}
	if away := where(eligible, func(n swarm.Node) bool { return !available(n) }); len(away) > 0 {
		f := s.unavailable(away[0], s.Spec.Name)
		f.Severity, f.Cause = checkup.Problem, "no other node can take the task, and "+f.Cause
		return f
	}
	f := problem("constraint", Fix{}, "0 of %d nodes meet %s", len(s.nodes), strings.Join(s.constraints(), " and "))
	if len(usable) == 0 {
		return f
	}
	nearest := slices.MinFunc(usable, func(a, b swarm.Node) int { return len(s.unmet(a)) - len(s.unmet(b)) })
	var unmet, labels []any
	for _, text := range s.unmet(nearest) {
		unmet = append(unmet, text)
		c, _ := scheduler.ParseConstraint(text)
		if key, ok := strings.CutPrefix(c.Attribute, "node.labels."); ok && nearest.Spec.Labels[key] == "" && !strings.HasPrefix(key, "skein.") {
			labels = append(labels, key+"="+c.Value)
		}
	}
	f.Fix = s.update(strings.TrimSpace(strings.Repeat("--constraint-rm {} ", len(unmet))), unmet...)
	if len(labels) == len(unmet) {
		f.Fix = run("skein node update "+strings.Repeat("--label-add {} ", len(labels))+"{}", append(labels, s.ref(nearest))...).
			WithNote("Name the node of which that is true. Or: %s", f.Fix.Command)
	}
	return f
}

func cpus(nano int64) string { return strconv.FormatFloat(float64(nano)/1e9, 'f', -1, 64) }

func reserves(t api.Task) swarm.Resources { return orZero(orZero(t.Spec.Resources).Reservations) }

// reservations sums CPU and memory by node id.
func reservations(tasks []api.Task) map[string]swarm.Resources {
	sums := map[string]swarm.Resources{}
	for _, t := range tasks {
		if r, sum := reserves(t), sums[t.NodeID]; !ended(t) && t.Status.State != swarm.TaskStatePending {
			sums[t.NodeID] = swarm.Resources{NanoCPUs: sum.NanoCPUs + r.NanoCPUs, MemoryBytes: sum.MemoryBytes + r.MemoryBytes}
		}
	}
	return sums
}

// noRoom proposes the largest reservation with which all replicas fit.
func (s *service) noRoom(t api.Task, nodes []swarm.Node, lacking reason.Code, count int) Finding {
	flag, kind, step, show := "reserve-cpu", "CPU", int64(1e7), cpus
	amount, argument := func(r swarm.Resources) int64 { return r.NanoCPUs }, cpus
	if lacking == reason.NoMemory {
		flag, kind, step, show = "reserve-memory", "memory", 8<<20, printable.Bytes[int64]
		amount, argument = func(r swarm.Resources) int64 { return r.MemoryBytes }, mebibytes
	}
	all, own := reservations(s.tasks()), reservations(slices.Concat(s.slots...))
	var details []string
	var room []int64 // for this service
	var most int64
	for _, n := range nodes {
		total := amount(n.Description.Resources)
		free := max(0, total-amount(all[n.ID]))
		most, room = max(most, free), append(room, free+amount(own[n.ID]))
		details = append(details, fmt.Sprintf("%s: %s of %s not reserved", hostname(n), show(free), show(total)))
	}
	wanted := int64(count)
	if each := amount(reserves(t)); each > 0 {
		for _, n := range nodes {
			wanted += amount(own[n.ID]) / each
		}
	}
	steps := sort.Search(int((amount(reserves(t))-1)/step), func(i int) bool {
		var fit int64
		for _, r := range room {
			fit += r / (int64(i+1) * step)
		}
		return fit < wanted
	})
	fix := s.update("--"+flag+" {}", argument(int64(steps)*step)).WithNote("That is the most that fits. If it needs more, add a node.")
	f := problem(flag, fix, "each task reserves %s %s, and the most that a suitable node has left is %s", show(amount(reserves(t))), kind, show(most))
	return f.With(details...)
}

func mebibytes(n int64) string { return fmt.Sprintf("%dM", n>>20) }
