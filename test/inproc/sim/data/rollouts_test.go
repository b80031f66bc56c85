package data

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/loop"
	"skein/manager/store"
	"skein/test/lib/seeds"
	"skein/test/lib/tier"
)

var (
	scripts = flag.String("scripts", "testdata/*.script", "the files that TestRolloutScripts plays")
	partial = flag.Bool("partial", false, "play only the rollout histories that have partial faults")
	shrinks = flag.Int("shrinks", 1, "how many failing rollout histories to shrink for each rule")
)

// replays is how often a script is played before it counts as passing, since a seed does not repeat every race.
const replays = 3

const replayAdvice = "this script fails; save it as testdata/NAME.script, and replay it with -run RolloutScripts/NAME"

func (s script) play(t *testing.T, planted defect, counts map[string]int) (broken []string, trace string) {
	r := newRollouts(s)
	if s.variant == teamVariant {
		r.team = newTeam(r)
		return playWorld(t, s.seed, planted, counts, r, r.team.run)
	}
	if s.hasShape() {
		r.shaped = newShaped(r)
		return playWorld(t, s.seed, planted, counts, r, r.shaped.run)
	}
	return playWorld(t, s.seed, planted, counts, r, r.run)
}

func (s script) breaks(t *testing.T, planted defect, rule string) bool {
	broken, _ := s.play(t, planted, map[string]int{})
	return hasRule(broken, rule)
}

func hasRule(broken []string, rule string) bool {
	return slices.ContainsFunc(broken, func(violation string) bool { return strings.HasPrefix(violation, rule) })
}

func (s script) shrinkFor(t *testing.T, planted defect, rule string) script {
	return s.shrink(func(simpler script) bool {
		for range replays {
			if simpler.breaks(t, planted, rule) {
				return true
			}
		}
		return false
	})
}

// judgeScripts returns the test of the script that a seed makes.
func judgeScripts(generate func(seed uint64) script, counts map[string]int) func(*testing.T, uint64) {
	shrunk := map[string]int{}
	return func(t *testing.T, seed uint64) {
		s := generate(seed)
		broken, trace := s.play(t, "", counts)
		violation := firstUnexpected(t, broken)
		if violation == "" {
			return
		}
		rule := ruleOf(violation)
		if shrunk[rule] < *shrinks {
			shrunk[rule]++
			s = s.shrinkFor(t, "", rule)
		}
		t.Errorf("%s\n# %s\n%v", replayAdvice, violation, s)
		if testing.Verbose() {
			t.Log(trace)
		}
	}
}

func TestRollouts(t *testing.T) {
	histories := tier.Sample(t, *seedCount)
	counts := map[string]int{}
	history := judgeScripts(generateScript, counts)
	for _, seed := range tier.SampleRows(t, seeds.Rollouts.Seeds(*from, *seedCount)) {
		if !*partial || generateScript(seed).hasPartialFaults() {
			seeds.Rollouts.PlayOne(t, seed, history)
		}
	}
	t.Logf("took place: %v", counts)
	for _, name := range []string{
		"deploy", "update", "scale", "stack-rollback", "service-rollback", "rotated", "autoscaled", "drain", "reboot", "cut", "leader",
		"stops judged", "good succeeded", "crashes rolled back", "policies kept", "succeeded beside an unfit node",
		"stopped before the proof", "pause", "paused at rest", "service-restart", "held", "asked while healthy", "stop", "stopped at rest",
		"good succeeded by hand",
	} {
		if histories >= 60 && counts[name] == 0 {
			t.Errorf("no history has %q", name)
		}
	}
}

func TestRolloutScripts(t *testing.T) {
	files, err := filepath.Glob(*scripts)
	if len(files) == 0 {
		t.Fatalf("no file matches %s (error: %v)", *scripts, err)
	}
	for _, file := range tier.SampleRows(t, files) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			s, err := parseScript(string(text))
			if err != nil {
				t.Fatal(err)
			}
			for range replays {
				broken, trace := s.play(t, "", map[string]int{})
				if violation := firstUnexpected(t, broken); violation != "" {
					t.Fatalf("%s\n%s", trace, violation)
				}
			}
		})
	}
}

const (
	givesUp   defect = "tasks are stopped when their node is marked down"
	skips     defect = "a rollback goes to the first revision"
	blamesApp defect = "nodes report a reboot as a crash"
	vouches   defect = "nodes confirm the monitor time at once"
	crowds    defect = "replacements all go to one node"
)

func TestPlantedDefectsOfRollouts(t *testing.T) {
	tier.InCI(t)

	for planted, rule := range map[defect]string{
		givesUp: keepsServing, skips: lastGood, blamesApp: ownFaults, vouches: hasEvidence, crowds: keepsSpread,
		restoresLabels: staysProtected, endsUnasked: staysProtected,
	} {
		t.Run(string(planted), func(t *testing.T) {
			const most = 2000
			// The search for a rare defect begins where it was last found, to save time.
			first := map[defect]uint64{skips: 302, blamesApp: 63, restoresLabels: 118}[planted]
			for seed := first; seed < first+most; seed++ {
				s := generateScript(seed)
				if s.breaks(t, planted, rule) && !s.breaks(t, "", rule) {
					t.Logf("found by\n%v", s)
					return
				}
			}
			t.Errorf("%d histories show no violation of rule %s", most, rule)
		})
	}
}

func TestAnEarlyProofCostsCapacity(t *testing.T) {
	for _, order := range []string{"start-first", "stop-first"} {
		t.Run(order, func(t *testing.T) {
			s, err := parseScript("seed 1 nodes 3 replicas 3 order " + order + " variant zones\n+40s update web good\n")
			if err != nil {
				t.Fatal(err)
			}

			if !s.breaks(t, vouches, keepsCapacity) || s.breaks(t, "", keepsCapacity) {
				t.Errorf("want rule %q broken if, and only if, %s", keepsCapacity, vouches)
			}
		})
	}
}

func TestShrinking(t *testing.T) {
	long := generateScript(0)
	short, err := parseScript(long.shrinkFor(t, vouches, hasEvidence).String())
	if err != nil || len(short.steps) != 1 || !short.breaks(t, vouches, hasEvidence) {
		t.Errorf("want one step that still fails; got (error: %v)\n%v", err, short)
	}
}

func (d defect) rollbackTarget() uint64 {
	if d == skips {
		return 1
	}
	return 0
}

func (d defect) report(r *api.TaskReport) *api.TaskReport {
	if d == vouches && api.TaskState(r.State) == api.TaskRunning {
		r = proto.CloneOf(r)
		r.Ran = int64(monitorTime)
	}
	return r
}

// givingUpController plants givesUp or evicts in the orchestrator.
type givingUpController struct {
	loop.Controller
	defect defect
}

func (c givingUpController) Step(view store.ReadTx, dirty loop.Keys, now time.Time) (loop.Changes, time.Time) {
	changes, wake := c.Controller.Step(view, dirty, now)
	for _, t := range view.Tasks() {
		status := view.Node(t.NodeID).GetStatus()
		isGivenUp := status.GetState() == "down"
		if c.defect == evicts {
			isGivenUp = len(status.GetConditions()) > 0 && t.State == api.TaskRunning
		}
		if t.Desired == api.TaskRunning && isGivenUp {
			stop := &api.Change_DesireTasks{DesireTasks: &api.TaskDesire{TaskIds: []string{t.ID}, Desired: uint32(api.TaskShutdown)}}
			changes = append(changes, loop.Change{Txn: &api.Txn{Changes: []*api.Change{{Kind: stop}}}})
		}
	}
	return changes, wake
}

// crowdingController plants crowds in placement.
type crowdingController struct{ loop.Controller }

func (c crowdingController) Step(view store.ReadTx, dirty loop.Keys, now time.Time) (loop.Changes, time.Time) {
	changes, wake := c.Controller.Step(view, dirty, now)
	for _, proposed := range changes {
		for _, part := range proposed.Txn.GetChanges() {
			placed := part.GetPlaceTasks()
			for i, node := range placed.GetNodeIds() {
				if node != "" && view.Task(placed.TaskIds[i]).Restarts.GetUpdated() {
					placed.NodeIds[i] = view.Nodes()[0].Id
				}
			}
		}
	}
	return changes, wake
}
