package autoscale

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/decision"
)

// Factors on what tasks use.
const (
	reservationMargin = 1.15
	memoryLimitMargin = 1.5
	cpuLimitMargin    = 2    // a throttled task hides how much it wants
	presentMargin     = 1.25 // no memory limit is lowered to less
)

const (
	lowerBelow   = 0.8 // of the present amount: smaller savings are not worth a change
	cpuStep      = 1e7
	memoryStep   = 1 << 20
	startupTime  = 2 * time.Minute
	saveInterval = 5 * time.Minute
)

// sizer recommends and adjusts the limits and reservations of one service.
type sizer struct {
	load.Resources
	history   history
	saved     time.Time
	killsFrom time.Time // tasks that ran out of memory before are accounted for
}

func (s *sizer) decide(tx store.ReadTx, o *observation, free room) (*load.Sizing, []*api.Change) {
	spec, have := load.SizeOf(o.svc.Spec), adjusted.Size(tx, o.svc, o.svc.Spec)
	present, killed := s.record(o, have)
	seen := s.history.highest()
	status := &load.Sizing{Mode: s.Mode, Spec: spec, Current: have, PeakCPU: seen.PeakCPU, PeakMemory: seen.PeakMemory}
	if seen.Rounds == 0 {
		status.Reason = cmp.Or(o.missing, "no task has run yet")
		return status, nil
	}
	status.Recommended = load.Size{
		CPU:    load.Allowance{Reservation: within(s.CPU, seen.MeanCPU, reservationMargin, cpuStep), Limit: within(s.CPU, seen.PeakCPU, cpuLimitMargin, cpuStep)},
		Memory: load.Allowance{Reservation: within(s.Memory, seen.PeakMemory, reservationMargin, memoryStep), Limit: within(s.Memory, seen.PeakMemory, memoryLimitMargin, memoryStep)},
	}
	used := fmt.Sprintf("a task used up to %s CPUs and %s in %v", load.FormatCPU(seen.PeakCPU), load.FormatMemory(seen.PeakMemory), min(seen.length(), s.Window))
	if killed {
		used = "a task ran out of memory"
	}
	note := o.missing
	if s.Mode == load.ModeAuto {
		note = s.adjust(tx, o, status, present, free)
	}
	status.Reason = joinReasons(o.refused, note, used)
	var changes []*api.Change
	if status.Current != have {
		changes = append(changes, adjusted.Resizes.Put(o.svc.Id, adjusted.Resize{From: spec, To: status.Current}),
			decision.Record(decision.About(o.svc, o.now, "resize", describe(have, status.Current)+": "+used)))
	}
	if len(changes) > 0 || present.Rounds > 0 && o.now.Sub(s.saved) >= saveInterval {
		s.saved, changes = o.now, append(changes, histories.Put(o.svc.Id, s.history))
	}
	return status, changes
}

// record adds the round to the history. A task that the kernel killed between two rounds has used its whole limit.
func (s *sizer) record(o *observation, have load.Size) (round period, killed bool) {
	var measured int64
	for _, t := range o.running {
		if cpu := int64(t.CPUs * 1e9); t.measured {
			measured++
			round = period{1, round.MeanCPU + (cpu-round.MeanCPU)/measured, max(round.PeakCPU, cpu), max(round.PeakMemory, t.MemoryBytes)}
		}
	}
	if killed = o.killed.After(s.killsFrom) && have.Memory.Limit > 0; killed {
		round.Rounds, round.PeakMemory = 1, max(round.PeakMemory, have.Memory.Limit)
		s.killsFrom = o.now.Add(2 * interval) // until then, tasks may die of the old limit
	}
	if round.Rounds > 0 {
		s.history.add(round, s.Window)
	}
	return round, killed
}

func within(r load.Range, used int64, margin, step float64) int64 {
	return max(r.Min, min(int64(math.Ceil(float64(used)*margin/step)*step), cmp.Or(r.Max, math.MaxInt64)))
}

// adjust moves status.Current towards the recommendation, and says what holds it back.
func (s *sizer) adjust(tx store.ReadTx, o *observation, status *load.Sizing, present period, free room) (note string) {
	switch left := s.Window - s.history.highest().length(); {
	case o.frozen:
		return "frozen"
	case o.missing != "":
		note = "nothing is lowered while data is missing (" + o.missing + ")"
	case o.updating:
		note = "nothing is lowered during an update"
	case left > 0:
		note = fmt.Sprintf("nothing is lowered for another %v", left)
	}
	have := status.Current
	want := load.Size{
		CPU:    follow(s.CPU, status.Spec.CPU, have.CPU, status.Recommended.CPU, note == ""),
		Memory: follow(s.Memory, status.Spec.Memory, have.Memory, status.Recommended.Memory, note == ""),
	}
	if want.Memory.Limit < have.Memory.Limit && float64(want.Memory.Limit) < presentMargin*float64(present.PeakMemory) {
		note = joinReasons("a task uses too much memory for a limit of "+load.FormatMemory(want.Memory.Limit), note)
		want.Memory.Limit = have.Memory.Limit
	}
	var full string
	if status.Current, full = free.claim(tx, o.svc, have, want); full != "" {
		note = joinReasons("node "+full+" has no room for a higher reservation", note)
	}
	return note
}

// follow adjusts one resource. A service without a limit gets none.
func follow(r load.Range, spec, have, recommended load.Allowance, mayLower bool) (next load.Allowance) {
	if r.Max == 0 {
		return spec
	}
	step := func(have, to int64) int64 {
		if float64(to) > tolerance*float64(have) || to == r.Max || mayLower && float64(to) < lowerBelow*float64(have) {
			return to
		}
		return max(r.Min, min(have, r.Max))
	}
	next.Reservation = step(have.Reservation, recommended.Reservation)
	if spec.Limit > 0 {
		next.Limit = step(have.Limit, recommended.Limit)
		next.Reservation = min(next.Reservation, next.Limit)
	}
	return next
}

// restoreSize gives a service that is no longer adjusted the size of its spec. The document stays until all tasks have that.
func restoreSize(tx store.ReadTx, o *observation) []*api.Change {
	doc := adjusted.Resizes.Get(tx, o.svc.Id)
	if from := doc.Value.From; doc.Value.To != from {
		return []*api.Change{adjusted.Resizes.Put(o.svc.Id, adjusted.Resize{From: from, To: from})}
	}
	if o.refused != "" || o.starting || slices.ContainsFunc(o.running, func(t runningTask) bool { return !t.measured }) {
		return nil
	}
	return remove(tx, adjusted.Resizes, o.svc.Id)
}

func describe(from, to load.Size) string {
	var parts []string
	add := func(name string, from, to int64, format func(int64) string) {
		if from != to {
			parts = append(parts, fmt.Sprintf("%s %s to %s", name, format(from), format(to)))
		}
	}
	add("CPU reservation", from.CPU.Reservation, to.CPU.Reservation, load.FormatCPU)
	add("CPU limit", from.CPU.Limit, to.CPU.Limit, load.FormatCPU)
	add("memory reservation", from.Memory.Reservation, to.Memory.Reservation, load.FormatMemory)
	add("memory limit", from.Memory.Limit, to.Memory.Limit, load.FormatMemory)
	return strings.Join(parts, ", ")
}

func joinReasons(reasons ...string) string {
	return strings.Join(slices.DeleteFunc(reasons, func(r string) bool { return r == "" }), "; ")
}
