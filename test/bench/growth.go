package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
)

// cost is what one piece of work took. Its name is the same at every size.
type cost struct {
	name      string
	cpu, wall time.Duration // wall is zero where it says nothing
	kernel    float64       // the part of cpu that was kernel time; zero where there are too few samples

	least, most time.Duration // of cpu, where it is the median of several passes
}

// workload is measured on a new cluster, at its usual size and at ten times that.
type workload struct {
	name     string
	sizes    string // empty: it has one size
	managers int
	passes   int // on as many clusters, of which the median counts: what takes only seconds scatters by a third
	run      func(b *bench, ctx context.Context, times int) ([]cost, error)
}

func (b *bench) workloads() []workload {
	return []workload{
		{"empty", "", 1, 1, (*bench).growEmpty},
		{"run", "", 1, 3, (*bench).growRun},
		{"tasks", fmt.Sprintf("%d and %d tasks on an overlay network", b.opts.tasks, 10*b.opts.tasks), 1, 1, (*bench).growTasks},
		{"starts", fmt.Sprintf("%d and %d tasks on an overlay network", 3*b.opts.tasks, 30*b.opts.tasks), 1, 3, (*bench).growStarts},
		{"services", "50 and 500 services of two tasks, three managers", 3, 1, (*bench).growServices},
		{"networks", "30 and 300 containers, each with a network and a volume", 1, 5, (*bench).growNetworks},
		{"bridge", "100 and 1,000 containers on the default bridge", 1, 3, (*bench).growBridge},
		{"logs", "100 MB and 1 GB of lines", 1, 1, (*bench).growLogs},
		{"layer", "one layer of 300 MB and of 3 GB", 1, 3, (*bench).growLayer},
	}
}

// growth prints a table for each workload, with an older build beside this one if -old names it. Then it compares with the peers.
func (b *bench) growth(ctx context.Context) error {
	for _, w := range b.workloads() {
		if !selects(b.opts.workloads, w.name) {
			continue
		}
		results, err := b.measure(ctx, w)
		if err != nil {
			return err
		}
		if err := printGrowth(w, results); err != nil {
			return err
		}
	}
	for _, s := range []step{pullStep(), ociStep()} {
		if selects(b.opts.workloads, s.name) && !selects(b.opts.only, s.name) { // else it has a turn of its own
			fmt.Printf("\n%s  %s\n", s.name, s.what)
			if err := s.run(b, ctx); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}
	return nil
}

// measure returns the costs of a workload by build, size and piece of work. The older build has one pass.
func (b *bench) measure(ctx context.Context, w workload) ([][][]cost, error) {
	binaries := []string{b.opts.binary}
	if b.opts.old != "" && w.name != "starts" { // the first release starts half of 3,000 tasks in five minutes
		binaries = append(binaries, b.opts.old)
	}
	sizes := []int{1, 10}
	if w.sizes == "" || b.opts.usual {
		sizes = sizes[:1]
	}
	count := cmp.Or(max(b.opts.passes, 0), w.passes)
	if b.opts.keep { // a cluster that stays is in the way of the next
		count = 1
	}
	passes := map[[2]int][][]cost{} // by build and size
	for pass := range count {
		for _, times := range sizes {
			for build, binary := range binaries {
				if build > 0 && pass > 0 {
					continue
				}
				costs, err := b.onNewCluster(ctx, w, binary, times)
				if err != nil {
					return nil, fmt.Errorf("%s at %d× with %s: %w", w.name, times, binary, err)
				}
				key := [2]int{build, times}
				passes[key] = append(passes[key], costs)
			}
		}
	}
	results := make([][][]cost, len(binaries))
	for build := range binaries {
		for _, times := range sizes {
			results[build] = append(results[build], medians(passes[[2]int{build, times}]))
		}
	}
	return results, nil
}

// medians returns the middle pass of each piece of work, with the range of all. Of an even number it takes the dearer one.
func medians(passes [][]cost) []cost {
	out := make([]cost, len(passes[0]))
	for i := range out {
		var all []cost
		for _, pass := range passes {
			all = append(all, pass[i])
		}
		slices.SortFunc(all, func(a, b cost) int { return cmp.Compare(a.cpu, b.cpu) })
		out[i] = all[len(all)/2]
		out[i].least, out[i].most = all[0].cpu, all[len(all)-1].cpu
	}
	return out
}

func (b *bench) onNewCluster(ctx context.Context, w workload, binary string, times int) (costs []cost, err error) {
	fmt.Printf(" %s at %d× with %s\n", w.name, times, binary)
	c := &bench{opts: b.opts, dir: b.dir}
	c.opts.binary = binary
	defer func() { err = errors.Join(err, c.down()) }()
	if err := c.up(ctx, w.managers, 0); err != nil {
		return nil, err
	}
	if err := c.pull(ctx, c.image("v1")); err != nil {
		return nil, err
	}
	return w.run(c, ctx, times)
}

// printGrowth prints results by build, size and piece of work.
func printGrowth(w workload, results [][][]cost) error {
	fmt.Printf("\n%s  %s\n", w.name, w.sizes)
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(out, "  CPU (wall time)\tbuild\t1×\t10×\tgrowth\told / new")
	ratio := func(a, b cost) string { return fmt.Sprintf("%.1f", float64(a.cpu)/float64(b.cpu)) }
	for i, first := range results[0][0] {
		for build, sizes := range results {
			last := len(sizes) - 1
			cells := []string{"  " + first.name, "new", sizes[0][i].String(), "", "", ""}
			if last > 0 {
				cells[3], cells[4] = sizes[last][i].String(), ratio(sizes[last][i], sizes[0][i])
			}
			if build > 0 {
				cells[0], cells[1], cells[5] = "", "old", ratio(sizes[last][i], results[0][last][i])
			}
			fmt.Fprintln(out, strings.Join(cells, "\t"))
		}
	}
	return out.Flush()
}

// String gives the CPU time, its range in brackets, the wall time in parentheses, and the kernel time.
func (c cost) String() string {
	text := ms(c.cpu)
	if c.least < c.most {
		text += " [" + ms(c.least) + " to " + ms(c.most) + "]"
	}
	if c.wall > 0 {
		text += " (" + ms(c.wall) + ")"
	}
	if c.kernel > 0 {
		text += ", kernel " + ms(time.Duration(c.kernel*float64(c.cpu)))
	}
	return text
}

// per divides a cost among n equal parts.
func (c cost) per(n int) cost {
	return cost{name: c.name, cpu: c.cpu / time.Duration(n), wall: c.wall / time.Duration(n), kernel: c.kernel}
}

// costOf measures work. With -profile it records a profile under the name, of which the last one stays.
func (b *bench) costOf(name string, work func() error) (cost, error) {
	stop, err := b.record(strings.ReplaceAll(name, " ", "_"))
	if err != nil {
		return cost{}, err
	}
	defer stop()
	user, system := b.split()
	cpu, begun := b.cpu(), time.Now()
	if err := work(); err != nil {
		return cost{}, fmt.Errorf("%s: %w", name, err)
	}
	c := cost{name: name, cpu: b.cpu() - cpu, wall: time.Since(begun)}
	if u, s := b.split(); c.cpu > leastSampled {
		c.kernel = (s - system) / (s - system + u - user)
	}
	return c, nil
}

// leastSampled is the CPU time from which its split means something: the kernel samples it at the ticks of its clock.
const leastSampled = 300 * time.Millisecond

// split returns the user and kernel time of all nodes so far. Their unit depends on the cgroup version.
func (b *bench) split() (user, system float64) {
	stat, err := os.ReadFile(filepath.Join(b.group("cpuacct"), "cpuacct.stat"))
	if err != nil {
		stat, _ = os.ReadFile(filepath.Join(b.group("cpuacct"), "cpu.stat")) // without either, no split is shown
	}
	times := map[string]float64{}
	for line := range strings.Lines(string(stat)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		times[strings.TrimSuffix(name, "_usec")], _ = strconv.ParseFloat(value, 64)
	}
	return times["user"], times["system"]
}

// settleTime is enough for the comparison of the network that ends each piece of work.
const settleTime = 15 * time.Second

const (
	idleTime = 20 * time.Second
	// idleWindows cover what is done seldom: a round of the history, and Go's garbage collection of every two minutes.
	idleWindows = 6
)

// longIdleCost measures two minutes in which nothing happens. It returns the mean of 20 s, the part of it that is not the containers' own,
// and the dearest 20 s.
func (b *bench) longIdleCost() ([]cost, error) {
	time.Sleep(settleTime)
	was, err := b.roleCPU()
	if err != nil {
		return nil, err
	}
	mean, most := cost{name: "idle 20 s, mean of six"}, cost{name: "idle 20 s, most of six"}
	for range idleWindows {
		c, err := b.costOf("idle 20 s", func() error { time.Sleep(idleTime); return nil })
		if err != nil {
			return nil, err
		}
		mean.cpu, most.cpu = mean.cpu+c.cpu/idleWindows, max(most.cpu, c.cpu)
	}
	is, err := b.roleCPU()
	own := cost{name: "of it daemons and supervisors", cpu: is["daemon"] - was["daemon"] + is["supervisor"] - was["supervisor"]}
	fmt.Printf("  idle: %.2f %% of a core, and %.2f %% without the containers\n", 100*ratio(mean.cpu, idleTime), 100*ratio(own.cpu, idleWindows*idleTime))
	return []cost{mean, own.per(idleWindows), most}, err
}

// idleCost measures 20 s in which nothing happens.
func (b *bench) idleCost(name string) (cost, error) {
	time.Sleep(settleTime)
	c, err := b.costOf(name, func() error { time.Sleep(idleTime); return nil })
	c.wall = 0
	return c, err
}
