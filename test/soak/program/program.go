// Package program holds what the programs of test/soak share: common flags, signals, exit codes and requests.
package program

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
)

// Func is a program. It parses args and returns how many promises the product broke, or an error if the run itself failed.
// When ctx ends it takes its cluster down and returns.
type Func func(ctx context.Context, args []string) (broken int, err error)

// Run runs f with a context that SIGINT and SIGTERM end. It returns the exit code: 1 for a broken promise, 2 if the run itself failed.
func Run(name string, f Func, args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	broken, err := f(ctx, args)
	switch {
	case err != nil:
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		return 2
	case broken > 0:
		return 1
	}
	return 0
}

// Flags returns a flag set with -name and -binary, which every program has. Its Parse exits on an error.
func Flags(name string, cluster *string, defaultCluster string, binary *string) *flag.FlagSet {
	fs := flag.NewFlagSet(name, flag.ExitOnError)
	fs.StringVar(cluster, "name", defaultCluster, "name of the development cluster")
	fs.StringVar(binary, "binary", "", "the skein executable (default: build it)")
	return fs
}

// Seed returns a default for -seed that is short enough to type again.
func Seed() uint64 { return rand.Uint64N(100000) }
