package chaos

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"skein/cmd/dev"
)

// action does something to the cluster during a round.
type action func(context.Context, *rolloutRound) error

// event is an entry in a table of operations or faults.
type event struct {
	name  string
	about string
	run   action
	// victim chooses the node that a fault hits. Operations have none.
	victim func(context.Context, *rolloutRound) (*dev.Node, error)
	// excludes names a side operation that would keep a fault from having its effect.
	excludes string
	// withoutFault is set for an operation whose round must have no fault.
	withoutFault bool
	// needsDisk is set for a fault that needs nodes with disks of their own.
	needsDisk bool
	// immediate is set for a fault that hits a task, which it has to do before the operation replaces that.
	immediate bool
}

var noEvent = event{name: "none", run: func(context.Context, *rolloutRound) error { return nil }}

// roundPlan has every random choice of a round. They are drawn in advance, so that timing cannot change what a seed means.
type roundPlan struct {
	operation event
	side      event
	fault     event

	sideDelay  time.Duration // from the start of the operation
	faultDelay time.Duration
	faultTime  time.Duration
	sidePick   int // chooses a node or a number of replicas
	faultPick  int // chooses a node
}

// String returns the round as -script takes it.
func (p roundPlan) String() string {
	return p.operation.name + "+" + p.side.name + "+" + p.fault.name
}

func newPlan(random *rand.Rand, operation, side, fault event) roundPlan {
	upTo := func(limit time.Duration) time.Duration { return time.Duration(random.Int64N(int64(limit))) }
	plan := roundPlan{
		operation:  operation,
		side:       side,
		fault:      fault,
		sideDelay:  upTo(5 * time.Second),
		faultDelay: upTo(6 * time.Second),
		faultTime:  time.Second + upTo(15*time.Second),
		sidePick:   random.IntN(1000),
		faultPick:  random.IntN(1000),
	}
	if fault.immediate {
		plan.faultDelay = 0
	}
	return plan
}

// planRounds returns the rounds of the script, or else random ones until the time is over.
func planRounds(o rolloutOptions) (iter.Seq[roundPlan], error) {
	random := newRand(o.seed)
	if o.script != "" {
		plans, err := parseScript(random, o.script)
		return slices.Values(plans), err
	}
	// Some rules can only be judged strictly when nothing else happens, so a share of the rounds has no side operation or no fault.
	nextOperation := shuffled(random, operations, 0)
	nextSide := shuffled(random, sideOperations, 2)
	nextFault := shuffled(random, nodeFaults, 8)
	return func(yield func(roundPlan) bool) {
		for begun := time.Now(); time.Since(begun).Minutes() < o.minutes; {
			plan := newPlan(random, nextOperation(), nextSide(), nextFault())
			if plan.operation.withoutFault {
				plan.fault = noEvent
			}
			if plan.fault.excludes == plan.side.name {
				plan.side = noEvent
			}
			if !yield(plan) {
				return
			}
		}
	}, nil
}

// shuffled returns a function that draws every event of a table, and some blanks, before any comes again.
func shuffled(random *rand.Rand, table []event, blanks int) func() event {
	events := slices.Concat(table, slices.Repeat([]event{noEvent}, blanks))
	var order []int
	return func() event {
		if len(order) == 0 {
			order = random.Perm(len(events))
		}
		next := events[order[0]]
		order = order[1:]
		return next
	}
}

func parseScript(random *rand.Rand, script string) ([]roundPlan, error) {
	var plans []roundPlan
	for round := range strings.SplitSeq(script, ",") {
		names := strings.Split(round, "+")
		if len(names) != 3 {
			return nil, fmt.Errorf("round %q: write OPERATION+SIDE+FAULT, with \"none\" for what you leave out", round)
		}
		var chosen []event
		for i, table := range [][]event{operations, sideOperations, nodeFaults} {
			choices := append([]event{noEvent}, table...)
			found := slices.IndexFunc(choices, func(e event) bool { return e.name == names[i] })
			if found < 0 {
				return nil, fmt.Errorf("round %q: %q is unknown in that place: see -list", round, names[i])
			}
			chosen = append(chosen, choices[found])
		}
		plan := newPlan(random, chosen[0], chosen[1], chosen[2])
		if plan.operation.withoutFault && plan.fault.name != noEvent.name {
			return nil, fmt.Errorf("round %q: %s cannot overlap with a fault: give each a round", round, plan.operation.name)
		}
		if plan.fault.excludes == plan.side.name {
			return nil, fmt.Errorf("round %q: %s cannot overlap with %s: give each a round", round, plan.fault.name, plan.side.name)
		}
		plans = append(plans, plan)
	}
	return plans, nil
}

func listEvents() {
	list := func(title string, table []event) {
		fmt.Println(title)
		for _, e := range table {
			fmt.Printf("  %-20s %s\n", e.name, e.about)
		}
	}
	list("Operations:", operations)
	list("Side operations:", sideOperations)
	list("Faults:", nodeFaults)
}
