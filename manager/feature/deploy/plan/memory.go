package plan

import (
	"context"
	"slices"
	"sync"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/headroom"
	"skein/manager/orchestrator"
	"skein/manager/placement"
	"skein/manager/store"
)

// rememberedPlans bounds shownPlans.
const rememberedPlans = 200

// shownPlans has the measurements behind the latest plans of this leader. A plan's digest covers its nodes, so with newer measurements an
// approved plan could be stale although nobody has changed anything.
type shownPlans struct {
	mu    sync.Mutex
	plans []shownPlan // the oldest first
}

type shownPlan struct {
	digest        string
	room          placement.Room
	warnsOfMemory bool
}

func (s *shownPlans) remember(digest string, room placement.Room) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plans = slices.DeleteFunc(s.plans, func(plan shownPlan) bool { return plan.digest == digest })
	s.plans = append(s.plans, shownPlan{digest: digest, room: room})
	s.plans = s.plans[max(0, len(s.plans)-rememberedPlans):]
}

func (s *shownPlans) roomOf(digest string) (_ placement.Room, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, plan := range s.plans {
		if plan.digest == digest {
			return plan.room, true
		}
	}
	return nil, false
}

func (s *shownPlans) noteMemoryWarning(digest string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, plan := range s.plans {
		if plan.digest == digest {
			s.plans[i].warnsOfMemory = true
		}
	}
}

func (s *shownPlans) hasWarnedOfMemory(digest string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.plans, func(plan shownPlan) bool { return plan.digest == digest && plan.warnsOfMemory })
}

// roomFor returns the measurements by which a request is planned.
func (m *Maker) roomFor(ctx context.Context, req *Request) placement.Room {
	if room, isApproved := m.shown.roomOf(req.Plan); isApproved {
		return room
	}
	m.Headroom.Refresh(ctx)
	return m.Headroom.Room()
}

// noteGrowth records where a service gains and loses tasks. Only one that has tasks can be measured.
func (p *planner) noteGrowth(tx store.ReadTx, serviceID string, before, after forecast.Tasks) {
	if len(before) == 0 {
		return
	}

	growth := headroom.Growth{ServiceID: serviceID, Added: map[string]int{}}
	for _, t := range before {
		if t.Live() {
			growth.Added[t.NodeID]--
		}
	}

	replaced := map[string]int{}
	for slot, t := range after {
		if !t.Live() {
			continue
		}
		growth.Added[t.NodeID]++

		old := before[slot]
		isReplaced := old != nil && old.Live() && old.ID != t.ID
		if isReplaced && old.NodeID == t.NodeID {
			replaced[t.NodeID]++
		}
	}

	switch svc := tx.Service(serviceID); {
	case svc == nil || len(replaced) == 0 || p.cluster.StopFirst[serviceID]:
	case orchestrator.OverlapNeedsMemory(tx, svc):
		growth.OptionalOn = ledger.SortedKeys(replaced)
	default:
		growth.Overlaps = p.overlaps(tx, svc, replaced, len(after))
	}
	p.growth = append(p.growth, growth)
}

// overlaps returns headroom.Growth.Overlaps, given how many of a service's replicas are replaced on each node.
func (p *planner) overlaps(tx store.ReadTx, svc *store.Service, replaced map[string]int, replicas int) map[string]int {
	atOnce := orchestrator.CertainOverlap(tx, svc, p.target.Services[svc.Name].Pace, replicas)
	if atOnce == 0 {
		return nil
	}

	overlaps := map[string]int{}
	for node, here := range replaced {
		// A batch may take all other replicas first, but each node has its turn.
		others := replicas - here
		overlaps[node] = max(1, atOnce-others)
	}
	return overlaps
}

// expectStopFirst says which services will stop first for lack of memory. The forecast takes every node to have room, because the digest
// must not change with a measurement. So this is only for plans that are shown.
func (m *Maker) expectStopFirst(ctx context.Context, p *planner) error {
	withoutRoom := m.Headroom.WithoutRoom(ctx, p.growth)
	if len(withoutRoom) == 0 {
		return nil
	}

	for i, c := range p.plan.Changes {
		if c.Kind == ledger.KindService && withoutRoom[p.target.Services[c.Name].ID] {
			p.plan.Changes[i].StopFirst = true
		}
	}
	return p.describeRollout(ctx)
}

// memoryMayRunShort stands in a deploy's record for the warning of its plan, whose figures differ each time.
const memoryMayRunShort = "memory may run short during this deploy"

// warnOfMemory is only for plans that are shown. It is an estimate, so it refuses nothing and is not part of the digest.
func (m *Maker) warnOfMemory(ctx context.Context, p *planner) {
	shortage := m.Headroom.Warning(ctx, p.growth)
	if shortage == "" {
		return
	}

	fix := "run fewer replicas, or add memory or a machine"
	if slices.ContainsFunc(p.growth, func(g headroom.Growth) bool { return len(g.Overlaps) > 0 }) {
		fix += `. With "order: stop-first" in update_config, old and new tasks do not run side by side`
	}

	notice := project.PlanNotice{Severity: project.Warns, Text: shortage + ": " + fix}
	if !slices.ContainsFunc(p.growth, addsTasks) {
		p.view(func(tx store.ReadTx) { notice.Routine = slices.Contains(p.saidByLastDeploy(tx), memoryMayRunShort) })
	}

	m.shown.noteMemoryWarning(p.plan.Digest)
	p.plan.Notices = append(p.plan.Notices, notice)
	p.rankNotices()
}

func addsTasks(growth headroom.Growth) bool {
	total := 0
	for _, added := range growth.Added {
		total += added
	}
	return total > 0
}
