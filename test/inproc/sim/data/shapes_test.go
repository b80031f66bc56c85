// This file draws the rollout histories of one service of any shape, and plants defects for their rules.

package data

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/test/lib/seeds"
	"skein/test/lib/tier"
)

const defaultShapes = 150

var shapeCount = flag.Uint64("shapes", defaultShapes, "how many rollout histories that draw the shape of their service")

// A shape is a variant of a script.
const (
	replicated     = "replicated"
	hostPort       = "host-port"
	onePerNode     = "one-per-node"
	withVolume     = "volume" // one replica, pinned to the first node
	global         = "global"
	globalHostPort = "global-host-port"
	singleton      = "singleton" // global, and constrained to one node
	replicatedJob  = "job"
	globalJob      = "global-job"
)

// These lists have each choice as often as it is to be drawn.
var (
	allShapes   = []string{replicated, replicated, replicated, hostPort, onePerNode, withVolume, global, global, globalHostPort, singleton, replicatedJob, globalJob}
	failures    = []string{crashes, crashesLate, needsDatabase, needsDatabase, badMount}
	misfits     = []string{tooLarge, otherPlatform, unmetConstraint}
	goodChanges = []string{good, good, good, otherPort, otherConstraint, otherReservation, otherMount}
	retries     = []string{onlyLabel, noChange}
)

func (s script) hasShape() bool { return slices.Contains(allShapes, s.variant) }

func (s script) isGlobal() bool {
	return slices.Contains([]string{global, globalHostPort, singleton, globalJob}, s.variant)
}

func (s script) isJob() bool { return s.variant == replicatedJob || s.variant == globalJob }

// hasHostPort reports whether any version of the history has one.
func (s script) hasHostPort() bool {
	movesToHost := slices.ContainsFunc(s.steps, func(next step) bool { return next.value == hostMode })
	return s.variant == hostPort || s.variant == globalHostPort || movesToHost
}

func (s script) isOnePerNode() bool {
	return s.isGlobal() || s.hasHostPort() || s.variant == onePerNode
}

func (s script) isScalable() bool { return !s.isGlobal() && !s.isJob() && s.variant != withVolume }

// startsFirst reports whether the new task of a slot is to run beside the old one, and always can.
func (s script) startsFirst() bool {
	return s.order != "stop-first" && !s.hasHostPort() && slices.Contains([]string{replicated, global, singleton}, s.variant)
}

func generateShapeScript(seed uint64) script {
	random := rand.New(rand.NewPCG(seed, 13))
	s := script{
		seed:     seed,
		nodes:    oneOf(random, 1, 2, 2, 3, 3, 4),
		replicas: oneOf(random, 1, 2, 2, 3),
		order:    oneOf(random, "default", "start-first", "stop-first", "stop-first"),
		variant:  oneOf(random, allShapes...),
	}
	for _, trait := range []string{rollsBackItself, hasDownGrace} {
		if random.IntN(4) == 0 {
			s.steps = append(s.steps, step{verb: "file", target: trait})
		}
	}

	// The starting state: a replica down, paused, waiting for a node, or sound.
	switch random.IntN(4) {
	case 0:
		s.steps = append(s.steps, step{verb: "break", target: web, value: fmt.Sprint(random.IntN(4))})
	case 1:
		s.steps = append(s.steps, step{verb: "update", target: web, value: oneOf(random, failures...)})
	case 2:
		s.steps = append(s.steps, step{verb: "update", target: web, value: oneOf(random, misfits...)})
	}

	for range 2 {
		s.steps = append(s.steps, step{
			after:  oneOf(random, time.Second, 4*time.Second, 9*time.Second, 16*time.Second),
			verb:   oneOf(random, "deploy", "update", "update"),
			target: web,
			value:  oneOf(random, oneOf(random, goodChanges, goodChanges, failures, misfits, retries, retries)...),
		})
		for range random.IntN(3) {
			s.steps = append(s.steps, s.randomShapeEvent(random))
		}
	}
	return s.withLastCommand()
}

// withLastCommand adds a step to every thirteenth history. The recorded seeds keep their scripts.
func (s script) withLastCommand() script {
	if s.seed%13 != 8 {
		return s
	}

	random := rand.New(rand.NewPCG(s.seed, 14))
	next := oneOf(random,
		step{verb: "service-restart", target: web},
		step{verb: "stack-rollback"},
		step{verb: "env-set"},
		step{verb: "update", target: web, value: firstVersion},
		step{verb: "update", target: web, value: closedPort},
	)
	next.after = time.Duration(random.IntN(100)) * 100 * time.Millisecond
	if !s.means(next) {
		return s
	}
	return s.followedBy(next)
}

func (s script) randomShapeEvent(random *rand.Rand) step {
	next := step{
		after: time.Duration(random.IntN(60)) * 100 * time.Millisecond,
		verb:  oneOf(random, "kill", "kill", "scale", "scale", "join", "join", "mend", "service-rollback", "drain", "reboot", "restart", "cut", "silence", "leader"),
	}

	switch next.verb {
	case "kill", "scale":
		next.target = web
		next.value = fmt.Sprint(1 + random.IntN(4))
	case "service-rollback":
		next.target = web
	case "join":
		next.target = oneOf(random, plainNode, largeNode, largeNode, armNode)
	case "leader":
		next.target = "away"
		next.value = oneOf(random, "1", "7")
	case "drain", "reboot", "restart", "cut", "silence":
		next.target = fmt.Sprint("n", random.IntN(s.nodes))
		next.value = oneOf(random, "2", "6", "10", "25", "999")
		if next.verb != "drain" && random.IntN(4) == 0 {
			next.target = "all"
		}
	}
	return next
}

func TestShapeHistories(t *testing.T) {
	histories := tier.Sample(t, *shapeCount)
	counts := map[string]int{}
	seeds.Shapes.PlaySample(t, *from, *shapeCount, judgeScripts(generateShapeScript, counts))
	t.Logf("took place: %v", counts)

	events := []string{"deploy", "update", "break", "kill", "scale", "join", "stops judged", "succeeded", "failed", "rolled back", "ended beside a misfit"}
	for _, name := range slices.Concat(events, allShapes, goodChanges, failures, misfits, retries) {
		if histories >= defaultShapes && counts[name] == 0 {
			t.Errorf("no history has %q", name)
		}
	}
}

const (
	forgetsAttempt defect = "an update knows nothing of the attempt before it"
	completesEarly defect = "an update is complete when one task has passed"
	seesNoCrashes  defect = "an update takes crashing slots for sound ones"
	onlyNewest     defect = "no task gets an earlier version"
	checksLate     defect = "nodes check mounts only at the start"
	startsAtOnce   defect = "no task waits for the one before it"
)

func TestPlantedDefectsOfShapes(t *testing.T) {
	tier.InCI(t)

	for _, c := range []struct {
		planted defect
		rule    string
		first   uint64 // where it was last found, to save time
	}{
		{forgetsAttempt, retryIsFree, 64},
		{completesEarly, runsEverywhere, 34},
		{seesNoCrashes, brokenFirst, 25},
		{onlyNewest, lastGoodStandsIn, 33},
		{checksLate, mountsFirst, 39},
		{startsAtOnce, neverTwo, 20},
	} {
		t.Run(string(c.planted), func(t *testing.T) {
			const most = 1000
			for seed := c.first; seed < c.first+most; seed++ {
				s := generateShapeScript(seed)
				if s.breaks(t, c.planted, c.rule) && !s.breaks(t, "", c.rule) {
					t.Logf("found by seed %d", seed)
					return
				}
			}
			t.Errorf("%d histories show no violation of the rule %q", most, c.rule)
		})
	}
}

// misledController plants the defects above in the orchestrator, by what that reads or writes.
type misledController struct {
	loop.Controller
	defect defect
}

func (d defect) misleadsOrchestrator() bool {
	return slices.Contains([]defect{forgetsAttempt, completesEarly, seesNoCrashes, onlyNewest, startsAtOnce}, d)
}

func (c misledController) Step(view store.ReadTx, dirty loop.Keys, now time.Time) (loop.Changes, time.Time) {
	changes, wake := c.Controller.Step(misleadingView{view, c.defect}, dirty, now)
	svc := stackService(view, web)
	if svc == nil {
		return changes, wake
	}

	for _, proposed := range changes {
		for _, part := range proposed.Txn.GetChanges() {
			for _, item := range part.GetCreateTasks().GetItems() {
				if c.defect == startsAtOnce {
					item.Desired = uint32(api.TaskRunning)
				}
			}
		}
	}

	if c.defect == onlyNewest {
		createsEarlier := func(part *api.Change) bool {
			create := part.GetCreateTasks()
			return create.GetServiceId() == svc.Id && create.Revision < svc.Revision
		}
		changes = slices.DeleteFunc(changes, func(proposed loop.Change) bool { return slices.ContainsFunc(proposed.Txn.GetChanges(), createsEarlier) })
	}

	hasPassed := func(t *store.Task) bool { return t.Revision == svc.Revision && t.Status.GetRan() >= int64(monitorTime) }
	if c.defect == completesEarly && isUpdating(svc) && slices.ContainsFunc(view.Tasks(), hasPassed) {
		status := &api.UpdateStatus{ServiceId: svc.Id, State: "completed", Started: svc.UpdateStatus.Started}
		changes = append(changes, loop.Change{Txn: &api.Txn{Changes: []*api.Change{{Kind: &api.Change_UpdateStatus{UpdateStatus: status}}}}})
	}
	return changes, wake
}

type misleadingView struct {
	store.ReadTx
	defect defect
}

func (v misleadingView) TasksByService(id string) []*store.Task {
	return v.hideCrashes(v.ReadTx.TasksByService(id))
}

func (v misleadingView) TasksBySlot(id string, slot uint64, node string) []*store.Task {
	return v.hideCrashes(v.ReadTx.TasksBySlot(id, slot, node))
}

// hideCrashes shows tasks of earlier revisions as running well, although they follow a crash.
func (v misleadingView) hideCrashes(tasks []*store.Task) (shown []*store.Task) {
	if v.defect != forgetsAttempt && v.defect != seesNoCrashes {
		return tasks
	}

	for _, t := range tasks {
		svc := v.Service(t.ServiceID)
		isSameVersion := releaseOf(svc.Revs[t.Revision]) == releaseOf(svc.Spec)
		isConcerned := t.Revision < svc.Revision && isSameVersion == (v.defect == forgetsAttempt)

		switch {
		case isConcerned && t.State == api.TaskFailed:
		case isConcerned && t.Restarts.GetCrashes() > 0 && t.Desired <= api.TaskRunning && t.Live():
			sound := *t
			sound.State, sound.Desired = api.TaskRunning, api.TaskRunning
			sound.Restarts = nil
			sound.Status = &api.TaskReport{State: uint32(api.TaskRunning), Ran: int64(time.Hour)}
			shown = append(shown, &sound)
		default:
			shown = append(shown, t)
		}
	}
	return shown
}
