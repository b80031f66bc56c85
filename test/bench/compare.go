package main

import (
	"errors"
	"fmt"
	"time"

	"skein/runtime/cgroup"
)

// build is one of the executables that a run measures.
type build int

const (
	thisBuild build = iota
	oldBuild        // the one that -old names
)

func (v build) String() string {
	if v == oldBuild {
		return "the old build"
	}
	return "this build"
}

// compared returns the builds of this run.
func (b *bench) compared() []build {
	if b.opts.old == "" {
		return []build{thisBuild}
	}
	return []build{thisBuild, oldBuild}
}

// with returns a bench for a build. It has no cluster yet.
func (b *bench) with(v build) *bench {
	c := &bench{opts: b.opts, dir: b.dir}
	if v == oldBuild {
		c.opts.binary = b.opts.old
		c.opts.profile = "" // It would overwrite the profiles of this build.
	}
	return c
}

// weighOldDaemons gives the old build's daemons the processor share that this build's take by themselves (see package protect).
// The share decides how often a daemon is preempted, which changes the processor time that is compared.
func (b *bench) weighOldDaemons() error {
	const daemonShares = 10 << 10
	for _, n := range b.Nodes {
		if err := cgroup.Weigh(b.Group(n)+"/daemon", daemonShares); err != nil {
			return err
		}
	}
	return nil
}

// inTurns calls measure for each build, and removes the cluster that it starts. The order changes with the round, so that neither
// build always goes first.
func (b *bench) inTurns(round int, measure func(*bench, build) error) error {
	builds := b.compared()
	for turn := range builds {
		v := builds[(round+turn)%len(builds)]
		c := b.with(v)
		err := measure(c, v)
		if err := errors.Join(err, c.down()); err != nil {
			return fmt.Errorf("with %s: %w", v, err)
		}
	}
	return nil
}

// target is the most that a ratio should be. A miss is printed and is no error, because figures vary from run to run.
type target float64

// judge says what a ratio means. A cost that is the difference of two measurements can come out as zero or less, which proves nothing.
func (t target) judge(value, base float64) string {
	if value <= 0 || base <= 0 {
		return fmt.Sprintf("no ratio, target %.2f", t)
	}
	verdict := "met"
	if value/base > float64(t) {
		verdict = "MISSED"
	}
	return fmt.Sprintf("%.2f, target %.2f: %s", value/base, t, verdict)
}

func (t target) printTimes(what string, value, base time.Duration) {
	fmt.Printf("  %s: %s over %s = %s\n", what, ms(value), ms(base), t.judge(float64(value), float64(base)))
}

func (t target) printBytes(what string, value, base int64) {
	fmt.Printf("  %s: %s over %s = %s\n", what, mib(value), mib(base), t.judge(float64(value), float64(base)))
}
