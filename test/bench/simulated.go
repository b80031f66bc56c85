package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"syscall"
)

const (
	simulatedTarget target = 1.3
	// Both sizes have the same shape, so nodes and services grow with the tasks.
	simulatedPerNode    = 200
	simulatedPerService = 1000
)

// simulatedResult matches the summary that c1m prints. Older builds offer nothing else to read.
var simulatedResult = regexp.MustCompile(`(?m)^\d+ tasks on \d+ nodes run after .* ([\d.]+) µs per task.*$`)

// simulated runs c1m with -million tasks and with three tenths of that. Each run has a process of its own, which starts with an empty heap.
func (b *bench) simulated(ctx context.Context) error {
	large := b.opts.million / simulatedPerService
	small := max(1, large*3/10)
	builds := []build{thisBuild}
	if b.opts.oldBench != "" {
		builds = append(builds, oldBuild)
	}
	type run struct {
		build    build
		services int
	}
	micros := map[run][]float64{}
	for range max(1, b.opts.passes) {
		for _, services := range []int{small, large} {
			for _, v := range builds {
				perTask, err := b.simulate(ctx, v, services)
				if err != nil {
					return fmt.Errorf("%d tasks with %s: %w", services*simulatedPerService, v, err)
				}
				key := run{v, services}
				micros[key] = append(micros[key], perTask)
			}
		}
		slices.Reverse(builds)
	}
	for _, v := range builds {
		value, base := middle(micros[run{v, large}]), middle(micros[run{v, small}])
		fmt.Printf("  %s, CPU for a task, %d tasks over %d: %.0f over %.0f µs = %s\n",
			v, large*simulatedPerService, small*simulatedPerService, value, base, simulatedTarget.judge(value, base))
	}
	return nil
}

// simulate runs c1m once, and returns its processor time for a task in microseconds.
func (b *bench) simulate(ctx context.Context, v build, services int) (float64, error) {
	tasks := services * simulatedPerService
	args := []string{"c1m", "-services", strconv.Itoa(services), "-replicas", strconv.Itoa(simulatedPerService), "-agents", strconv.Itoa(tasks / simulatedPerNode)}
	program := "/proc/self/exe"
	if v == oldBuild {
		program = b.opts.oldBench
	} else if b.opts.profile != "" {
		args = append(args, "-cpuprofile", fmt.Sprint(b.opts.profile, "-simulated", tasks))
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // It then removes the managers' disks.
	output, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("c1m failed: %w. Its output:\n%s", err, output)
	}
	result := simulatedResult.FindSubmatch(output)
	if result == nil {
		return 0, fmt.Errorf("%s printed no result: it must be a build of test/bench", program)
	}
	fmt.Printf("  %s: %s\n", v, result[0])
	return strconv.ParseFloat(string(result[1]), 64)
}
