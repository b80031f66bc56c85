// Package chaos breaks a real development cluster on purpose, again and again, while clients use it, and checks after each fault that
// the cluster is whole again and kept its promises.
//
//	go run ./test/soak chaos -name cha -minutes 5 -seed 7
//	go run ./test/soak chaos -name cha -faults kill-leader,pause-leader -rounds 10
//	go run ./test/soak chaos -list
//	go run ./test/soak chaos rollouts -minutes 60
//	go run ./test/soak chaos measure -n 200 -parts leader-kill
//	go run ./test/soak chaos measure -parts load -minutes 10
//	go run ./test/soak chaos measure -parts partial
//	go run ./test/soak chaos measure -parts strain -minutes 20
//	go run ./test/soak chaos damage -seeds 300
//	go run ./test/soak chaos quorum
//	go run ./test/soak chaos restore
//
// It needs root. A run is: start managers and workers (cmd/dev), a registry and four services; then rounds of one random fault each,
// with a random change of a service in the middle, and the checks of check.go; at the end the cluster is taken down and the machine is
// searched for leftovers. -seed repeats the choice of faults, not the timing. The exit code is 1 when a promise was broken; -keep leaves
// the cluster up then. Everything is printed with the time since the start.
//
// Files: world.go (cluster, services, what was acknowledged), load.go (clients of published ports), faults.go (what is broken), calm.go
// (changes without a fault: no request may fail), check.go (what must hold), leaks.go (what a node holds of kernel objects), measure.go
// (figures: how long failures last), damage.go (one damaged file of a node's state), disaster.go (managers and their disks are gone for good), back.go (the former release after a crash), burden.go (what must not happen on a busy machine).
// The files rollout*.go overlap operations on real stacks with faults, and package rules judges those rounds.
// The files partial*.go and recovery.go compare half-broken nodes and tasks with dead ones, and strain.go looks for false alarms.
package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"skein/test/soak/program"
	"skein/test/soak/stores"
)

// options of a run.
type options struct {
	name     string
	binary   string
	managers int
	workers  int
	diskMiB  int // of each node's own disk; 0: none
	minutes  float64
	rounds   int
	seed     uint64
	faults   string
	keep     bool
	verbose  bool
	stop     bool          // at the first broken promise
	grace    time.Duration // tasks stay so long on a node that is down, as one is whose daemon starts slowly
	shared   bool          // other tests use the machine, so it says nothing how long things take

	encrypted bool // as a real cluster is by default
}

// Run runs the program; see [program.Func].
func Run(ctx context.Context, args []string) (broken int, err error) {
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		return runVerb(ctx, args[0], args[1:])
	}
	var o options
	var list bool
	fs := program.Flags("chaos", &o.name, "cha", &o.binary)
	fs.IntVar(&o.managers, "managers", 3, "number of managers")
	fs.IntVar(&o.workers, "workers", 2, "number of workers")
	fs.Float64Var(&o.minutes, "minutes", 5, "start no further round after this time")
	fs.IntVar(&o.rounds, "rounds", 0, "end after this many rounds; 0: only -minutes counts")
	fs.Uint64Var(&o.seed, "seed", program.Seed(), "seed of the choice of faults")
	fs.StringVar(&o.faults, "faults", "", "faults to choose from, separated by commas (default: all)")
	fs.BoolVar(&o.encrypted, "encrypted", true, "encrypt the traffic between the nodes, as a real cluster does")
	fs.BoolVar(&o.keep, "keep", false, "leave the cluster up when a promise was broken")
	fs.BoolVar(&o.stop, "stop", false, "end at the first broken promise")
	fs.BoolVar(&o.verbose, "v", false, "tell of every request that failed")
	fs.BoolVar(&list, "list", false, "list the faults and end")
	_ = fs.Parse(args) // exits on an error
	if list {
		for _, f := range faults {
			fmt.Printf("%-20s %s\n", f.name, f.about)
		}
		return 0, nil
	}
	return run(ctx, o)
}

// runVerb does what the program can besides breaking a cluster at random.
func runVerb(ctx context.Context, name string, args []string) (int, error) {
	verb := map[string]program.Func{"rollouts": rollouts, "measure": measure, "damage": damage, "quorum": quorum, "restore": restore, "back": back, "burn": runBurn}[name]
	if verb == nil {
		return 0, fmt.Errorf("there is no command %q: want rollouts, measure, damage, quorum, restore or back", name)
	}
	return verb(ctx, args)
}

// runBurn keeps a processor busy until the process is ended. measure starts it.
func runBurn(ctx context.Context, args []string) (int, error) {
	percent, err := strconv.Atoi(strings.Join(args, " "))
	if err != nil || percent < 1 || percent > 99 {
		return 0, errors.New("burn PERCENT: want 1 to 99")
	}
	go burn(percent)
	<-ctx.Done()
	return 0, nil
}

// run does one run and returns how many promises were broken.
func run(ctx context.Context, o options) (broken int, err error) {
	chosen, err := choose(o.faults)
	if err != nil {
		return 0, err
	}
	w, err := newWorld(ctx, o)
	if err != nil {
		return 0, err
	}
	defer func() {
		w.finish()
		broken = w.broken
	}()
	w.rounds(ctx, o, chosen)
	w.compareStores(ctx)
	return w.broken, nil
}

// compareStores checks that the faults have left all managers with the same state.
func (w *world) compareStores(ctx context.Context) {
	index, err := stores.Compare(ctx, w.managers())
	if err == nil {
		w.say("the stores of %d managers have the same hash at index %d", len(w.managers()), index)
	} else if ctx.Err() == nil {
		w.violate("at the end: %v", err)
	}
}

// finish takes the cluster down, unless it is to be looked at.
func (w *world) finish() {
	if w.opts.keep && w.broken > 0 {
		w.say("cluster %s is left up", w.opts.name)
	} else {
		w.down()
	}
	w.summary()
}

// rounds injects faults until time or number is over.
func (w *world) rounds(ctx context.Context, o options, chosen []fault) {
	end := time.Now().Add(time.Duration(o.minutes * float64(time.Minute)))
	w.check(ctx, "start", false)
	var bag []fault // every fault once before any comes again
	for n := 1; ctx.Err() == nil && time.Now().Before(end) && (o.rounds == 0 || n <= o.rounds); n++ {
		if len(bag) == 0 {
			bag = append(bag, chosen...)
			w.rand.Shuffle(len(bag), func(i, j int) { bag[i], bag[j] = bag[j], bag[i] })
		}
		f := bag[0]
		bag = bag[1:]
		w.round(ctx, n, f)
		if o.stop && w.broken > 0 {
			return
		}
	}
}

func (w *world) round(ctx context.Context, n int, f fault) {
	w.say("round %d: %s", n, f.name)
	w.fault = f.name
	load := w.startLoad(8080, 8081)
	begun := time.Now()
	err := f.inject(ctx, w)
	rep := load.stop()
	w.say("  %s took %v; %d requests, %d failed, longest gap %v%s", f.name, time.Since(begun).Round(10*time.Millisecond), rep.sent, rep.failed,
		rep.gap.Round(10*time.Millisecond), rep.reason())
	if err != nil {
		w.violate("%s: %v", f.name, err)
	}
	if f.calm && rep.failed > 0 {
		w.violate("%s: %d of %d requests failed though nothing was broken: %s", f.name, rep.failed, rep.sent, rep.reason())
	}
	w.check(ctx, f.name, f.restarts)
}

func choose(names string) ([]fault, error) {
	if names == "" {
		return faults, nil
	}
	var out []fault
	for _, name := range strings.Split(names, ",") {
		found := false
		for _, f := range faults {
			if ok, _ := filepath.Match(name, f.name); ok {
				out, found = append(out, f), true
			}
		}
		if !found {
			return nil, fmt.Errorf("there is no fault %q: see -list", name)
		}
	}
	return out, nil
}

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0x5ce1)) }
