// Package truth breaks a development cluster and shows that every node's networks tell the truth again soon after, or that addresses are
// given once. See README.md.
package truth

import (
	"context"
	"fmt"
	"time"

	"skein/test/soak/program"
)

// options of a run.
type options struct {
	name     string
	binary   string
	managers int
	workers  int
	hold     time.Duration // of each fault
	within   time.Duration // after healing
	rounds   int
	faults   string
	tasks    int // of the addresses' part
	kills    int
}

// Run runs the program; see [program.Func].
func Run(ctx context.Context, args []string) (broken int, err error) {
	o := options{}
	fs := program.Flags("truth", &o.name, "truth", &o.binary)
	fs.IntVar(&o.managers, "managers", 3, "number of managers")
	fs.IntVar(&o.workers, "workers", 2, "number of workers")
	fs.DurationVar(&o.hold, "hold", 30*time.Second, "how long a partition or loss lasts")
	fs.DurationVar(&o.within, "within", 5*time.Second, "the promise: all agrees this long after healing")
	fs.IntVar(&o.rounds, "rounds", 1, "how often each fault")
	fs.StringVar(&o.faults, "faults", "", "faults, separated by commas; empty: all of "+names())
	fs.IntVar(&o.tasks, "tasks", 2000, "with `addresses`: tasks to make and kill")
	fs.IntVar(&o.kills, "kills", 30, "with addresses: leaders to kill meanwhile")
	_ = fs.Parse(args) // exits on an error
	part := run
	switch fs.Arg(0) {
	case "":
	case "addresses":
		part = runAddresses
	default:
		return 0, fmt.Errorf("there is no part %q: addresses, or none for the faults", fs.Arg(0))
	}
	return part(ctx, o)
}
