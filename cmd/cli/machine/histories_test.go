package machine

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/cmd/cli/remote"
	"skein/cmd/cli/upgrade"
	"skein/test/lib/seeds"
	"skein/test/lib/tier"
)

var (
	seedCount = flag.Uint64("seeds", 100, "how many random histories to run")
	firstSeed = flag.Uint64("seed", 1, "the seed of the first history")
)

// TestHistories has an owner run random commands while machines fail. A history that breaks a rule is printed.
func TestHistories(t *testing.T) {
	release := emptyRelease(t)
	outcomes := map[string]int{}
	seeds.Machines.Play(t, *firstSeed, *seedCount, func(t *testing.T, seed uint64) {
		if h := runHistory(t, release, seed, "", outcomes); h.broken != "" {
			t.Errorf("-seed %d -seeds 1 breaks the rule %q:\n%s", seed, h.broken, &h.log)
		}
	})
	t.Log(outcomes)
	for _, verb := range []string{"add", "replace", "rm", "reboot", "upgrade", "restore", "both"} {
		if outcomes[verb+" succeeded"] < int(*seedCount/20) {
			t.Errorf("%s succeeds too seldom for the histories to say much about it", verb)
		}
	}
}

// A defect is planted between the planner and the machines, where it has the effect of a bug in the planner.
type defect string

const (
	forgetsTheCluster    defect = "the context forgets its cluster"
	savesOnlyOnce        defect = "the context keeps its first manager"
	trustsNames          defect = "an SSH name is taken for the machine"
	forgetsTheNumber     defect = "the requested number of managers is forgotten"
	onlyClaimsEncryption defect = "encryption is only claimed"
	triesNoTunnel        defect = "tunnels are not tried"
	takesYesForOff       defect = "--yes confirms that machines are off"
	overlooksVolumes     defect = "volumes are overlooked"
	overlooksServices    defect = "services are overlooked"
	overlooksImages      defect = "images are overlooked"
	uninstallsNothing    defect = "the package stays"
	sharesNoLock         defect = "each command sees only its own lock"
	renewsNoLock         defect = "the lock is not renewed"
	comparesNoVersion    defect = "the lock is written without a comparison"
	triesNoPublicAddress defect = "public addresses are taken for reachable"
	endsNoTrial          defect = "firewalls stay open after a test"
	refusesEverything    defect = "every machine is refused"
)

func TestHistoriesFindPlantedDefects(t *testing.T) {
	tier.InCI(t)

	release := emptyRelease(t)
	for planted, want := range map[defect]rule{
		forgetsTheCluster:    oneCluster,
		savesOnlyOnce:        laptopReachesIt,
		trustsNames:          onlyNamedMachines,
		forgetsTheNumber:     enoughManagers,
		onlyClaimsEncryption: encryptionAsPrinted,
		triesNoTunnel:        pathsBeforeTasks,
		takesYesForOff:       unreachableIsNotDead,
		overlooksVolumes:     lostDataIsNamed,
		overlooksServices:    servicesKeepANode,
		overlooksImages:      imagesStay,
		uninstallsNothing:    doesItsJob,
		sharesNoLock:         oneAtATime,
		renewsNoLock:         keepsItsTurn,
		comparesNoVersion:    keepsItsTurn,
		refusesEverything:    worksWhenPossible,
	} {
		t.Run(string(planted), func(t *testing.T) {
			requireBreach(t, want, func(seed uint64) rule { return runHistory(t, release, seed, planted, map[string]int{}).broken })
		})
	}
}

// requireBreach fails unless the history of some seed breaks a rule. play returns the rule that it has broken.
func requireBreach(t *testing.T, want rule, play func(seed uint64) rule) {
	t.Helper()
	for seed := range uint64(1000) {
		if play(seed) == want {
			t.Logf("found with seed %d", seed)
			return
		}
	}
	t.Errorf("no history breaks the rule %q", want)
}

// history is the life of one cluster, as its owner knows it.
type history struct {
	*simWorld
	random   *rand.Rand
	outcomes map[string]int
	// own are the machines outside the foreign cluster.
	own []*server
	// managers is the number that the owner has last asked for, or 0.
	managers  int
	plainText bool
	// afterAttempt, if set, checks further rules.
	afterAttempt func(before observed, began time.Time, err error)
	// writtenOff are the machines that the latest command takes for dead.
	writtenOff []*server
	// lostLogin is the one whose connection broke during the latest attempt.
	lostLogin remote.Machine
	// reported is set once the command has printed its result, and only has its lock to release. The result is judged, so no machine fails then.
	reported bool
}

const historyLength = 14

func runHistory(t *testing.T, release upgrade.Release, seed uint64, planted defect, outcomes map[string]int) *history {
	h := &history{
		simWorld: &simWorld{defect: planted, release: release, context: contextRecord{name: "skein"}},
		random:   rand.New(rand.NewPCG(seed, 0)),
		outcomes: outcomes,
	}
	synctest.Test(t, func(t *testing.T) {
		h.rentMachines()
		for step := 0; step < historyLength && h.broken == "" && !h.isUnrecorded(); step++ {
			if h.ours != nil && (h.backup == nil || h.ours.leader != nil && h.chance(70)) {
				h.backup = h.ours.copyState()
			}
			if h.ours != nil && h.chance(40) {
				h.breakSomething()
			}
			if h.chance(30) {
				h.repair()
			}
			if h.chance(70) {
				h.settle()
			}
			if h.ours != nil && h.isWhole(nil) && h.chance(20) {
				h.runTwoAtOnce(t.Context())
			} else if c := h.chooseCommand(); c != nil {
				h.pursue(t.Context(), c)
			}
		}
	})
	return h
}

func (h *history) chance(percent int) bool { return h.random.IntN(100) < percent }

func pick[T any](h *history, from ...T) T { return from[h.random.IntN(len(from))] }

// settle waits until reboots and elections are over, and the cluster knows which nodes are down.
func (h *history) settle() {
	h.note("a minute passes")
	for range 6 {
		h.advance()
		time.Sleep(10 * time.Second)
	}
	h.advance()
}

// pursue runs a command, often with an accident, and usually repeats it if it fails.
func (h *history) pursue(ctx context.Context, c *simCommand) {
	for attempt := 0; h.broken == ""; attempt++ {
		h.mishap = nil
		if attempt < 2 && h.chance(50) {
			h.mishap = h.chooseMishap(c)
		}
		// What was possible stays possible, whatever an interrupted run has left behind.
		c.mustSucceed = c.mustSucceed || c.possible()
		planned := h.mishap
		err := h.attempt(ctx, c, attempt > 0)
		undisturbed := h.mishap == planned
		if err == nil {
			return
		}
		if undisturbed && c.mustSucceed {
			h.violate(worksWhenPossible, "%s: %q", c.name, err)
		}
		// Until the context is saved, only the same command can find the new cluster.
		mayGiveUp := !h.isUnrecorded()
		if attempt == 3 || mayGiveUp && h.chance(20) || mayGiveUp && undisturbed && attempt > 0 {
			return
		}
		if undisturbed || h.chance(30) {
			// A machine that returns may bring an obstacle along, such as an outdated firewall.
			if returned := h.repair(); returned {
				c.mustSucceed = false
			}
		}
		restarting := slices.ContainsFunc(h.own, func(s *server) bool { return !s.rebootsAt.IsZero() || time.Since(s.servesAt) < detectionTime })
		if undisturbed || restarting || h.chance(50) {
			h.settle()
		}
	}
}

// isUnrecorded reports whether a cluster was founded or restored that the context does not have yet.
func (h *history) isUnrecorded() bool {
	return h.ours != nil && (h.context.clusterID != h.ours.id || h.context.recovered != h.ours.generation())
}

// attempt runs a command once, and checks the rules.
func (h *history) attempt(ctx context.Context, c *simCommand, repeated bool) error {
	ctx, h.kill = context.WithCancel(ctx)
	defer h.kill()
	h.killed = false
	h.lostLogin = remote.Machine{}
	h.targets = c.targets
	h.connections = map[string]*server{}
	h.advance()
	h.deployBefore(c)
	before := h.observe()
	agreed := consent{yes: true, off: h.knownOff(c)}
	h.note("%s\n$ %s %s --confirm-off %v", h.describeNodes(), c.name, c.arguments, agreed.off)
	h.reported = false
	var printed strings.Builder
	out := io.MultiWriter(&printed, cue{h, "managers reachable, on version", func() { h.reported = true }})

	began := time.Now()
	err := newPlanner(h.simWorld, out, agreed).run(ctx, c.verb())
	if h.afterAttempt != nil {
		h.afterAttempt(before, began, err)
	}
	output := printed.String()
	h.noteChoices(c, err)
	h.checkServices(output)
	if c.name != "restore" {
		h.checkData(before, output)
	}
	switch {
	case err == nil:
		h.outcomes[c.name+" succeeded"]++
		h.checkSuccess(c, before, output)
	case repeated && c.name == "rm" && errors.Is(err, errNoSuchMachine):
		// The earlier run has removed the record, which is its last step.
		h.checkJob(c)
		return nil
	default:
		h.outcomes[c.name+" failed"]++
		fmt.Fprintln(&h.log, "error:", err)
	}
	return err
}

func (h *history) chooseMishap(c *simCommand) *mishap {
	m := &mishap{arrives: h.chance(60), onlyWrites: h.chance(60), after: h.random.IntN(1 + h.random.IntN(150))}
	if m.onlyWrites {
		m.after /= 5
	}
	kind := h.random.IntN(10)
	other := pick(h, h.servers...)
	m.strike = func(login remote.Machine) {
		h.outcomes["mishaps"]++
		h.lostLogin = login
		h.note("the reply of %s is lost (the request arrived: %t)", login, m.arrives)
		switch {
		case kind < 6 || h.reported || h.ours == nil || h.isUnrecorded():
			h.note("the command is killed")
			h.killed = true
			h.kill()
		case kind == 6 && other.cluster != h.foreign:
			h.switchOff(other)
			c.mustSucceed = false
		case kind == 7:
			h.redirect(login.Host, h.foreign.leader.server)
			c.mustSucceed = false
		}
	}
	return m
}
