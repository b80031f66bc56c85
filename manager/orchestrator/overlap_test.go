package orchestrator

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/headroom"
	"skein/manager/placement"
	"skein/manager/store"
)

// workerSize is the memory of every task that runs.
const workerSize = 250 << 20

// memory plays the measurements of a world.
type memory struct {
	holds  map[string]int // how many tasks each node has the memory for; a node that is missing does not respond
	latest map[string]headroom.Measurement
	asked  map[string]bool
}

func (w *world) Room() placement.Room  { return w.room }
func (w *world) TaskSize(string) int64 { return workerSize }

func (w *world) Latest(node string) headroom.Measurement {
	if w.memory.asked == nil {
		w.memory.asked = map[string]bool{}
	}
	latest := w.memory.latest[node]
	if w.now.Sub(latest.At) > headroom.FreshFor {
		w.memory.asked[node] = true
	}
	return latest
}

// measureAsked does what a Meter does in the background.
func (w *world) measureAsked() {
	for node := range w.memory.asked {
		var reading headroom.Reading
		if holds, responds := w.memory.holds[node]; responds {
			total := int64(holds)*workerSize + workerSize/2
			reading = headroom.Reading{AvailableMemory: total, TotalMemory: total, TaskMemory: map[string]int64{}}
		}

		for _, t := range w.tasks() {
			if reading.TotalMemory > 0 && t.NodeID == node && t.State == api.TaskRunning {
				reading.TaskMemory[t.ID] = workerSize
				reading.AvailableMemory -= workerSize
			}
		}
		w.memory.latest[node] = headroom.Measurement{Reading: reading, At: w.now}
	}
	clear(w.memory.asked)
}

// workers plays tasks that finish a job before they stop. Those of the image "bad" crash, and those of "missing" are never prepared.
type workers struct {
	*script
	job       time.Duration
	toldAt    map[string]time.Time
	most      map[string]int // tasks that ran at once, by node
	fewestUp  int            // tasks that served at once
	isCounted bool
}

func newWorkers(t *testing.T, holds map[string]int, job time.Duration, commands string) *workers {
	w := &workers{script: playCommands(t, nil, commands), job: job, toldAt: map[string]time.Time{}, most: map[string]int{}, fewestUp: 1000}
	w.memory.holds = holds
	w.memory.latest = map[string]headroom.Measurement{}
	w.run(10 * time.Second)
	w.isCounted = true
	return w
}

func (w *workers) run(d time.Duration) {
	const tick = 250 * time.Millisecond
	for ; d > 0; d -= tick {
		w.settle()
		w.measureAsked()
		for _, t := range w.tasks() {
			w.work(t)
		}
		w.advance(tick, func() {})
		w.note()
	}
}

func (w *workers) work(t *store.Task) {
	var image string
	w.view(func(tx store.ReadTx) { image = imageOf(tx.Service(t.ServiceID).Revs[t.Revision]) })

	switch {
	case !t.Live():
	case t.Desired > api.TaskRunning:
		if w.toldAt[t.ID].IsZero() {
			w.toldAt[t.ID] = w.now
		}
		if t.State < api.TaskRunning || w.now.Sub(w.toldAt[t.ID]) >= w.job {
			w.report(t, api.TaskShutdown, "")
		}
	case image == "missing":
	case image == "bad" && t.State == api.TaskRunning:
		w.report(t, api.TaskFailed, "crash")
	case t.State < t.Desired:
		w.report(t, t.Desired, "")
	}
}

func (w *workers) note() {
	if !w.isCounted {
		return
	}

	on, up := map[string]int{}, 0
	for _, t := range w.tasks() {
		if t.State != api.TaskRunning {
			continue
		}
		on[t.NodeID]++
		w.most[t.NodeID] = max(w.most[t.NodeID], on[t.NodeID])
		if t.Desired == api.TaskRunning {
			up++
		}
	}
	w.fewestUp = min(w.fewestUp, up)
}

// do runs commands with semicolons between them. "run DURATION" lets the tasks work.
func (w *workers) do(commands string) {
	for command := range strings.SplitSeq(commands, ";") {
		if text, isRun := strings.CutPrefix(strings.TrimSpace(command), "run "); isRun {
			d, _ := time.ParseDuration(text)
			w.run(d)
			continue
		}
		w.command(command)
		w.settle()
	}
}

// images lists what the wanted tasks of a service run, or "waiting".
func (w *workers) images(service string) string {
	var images []string
	w.view(func(tx store.ReadTx) {
		for _, t := range tx.TasksByService(service) {
			switch {
			case t.Desired > api.TaskRunning:
			case t.State == api.TaskRunning:
				images = append(images, imageOf(tx.Service(service).Revs[t.Revision]))
			default:
				images = append(images, "waiting")
			}
		}
	})
	return strings.Join(images, " ")
}

func TestAnOptionalOverlapNeedsMemory(t *testing.T) {
	const pair = "node a mem=1G; service w replicas=2 u.order=start-first r.order=start-first u.delay=0s u.monitor=5s r.monitor=5s"
	const chosen = pair + "; optionaloverlap w; fallback w"
	routed := fmt.Sprintf("; service w addlabel=%s=a.test addlabel=%s=80", route.Key(0, "host"), route.Key(0, "port"))

	// A job takes 20 s. most counts the tasks that ran at once, and fewest those that served.
	for _, test := range []struct {
		name, before, commands string
		holds                  int // 0: the node is not measured
		want                   string
		most, fewest           int
	}{
		{name: "room for all", holds: 4, before: chosen, commands: "service w image=v2; run 8s", want: "v2 v2", most: 4, fewest: 2},
		{name: "no room", holds: 2, before: chosen, commands: "service w image=v2; run 50s", want: "v2 v2", most: 2, fewest: 1},
		{name: "room for one", holds: 3, before: chosen, commands: "service w image=v2; run 32s", want: "v2 v2", most: 3, fewest: 1},
		{name: "no measurement", before: chosen, commands: "service w image=v2; run 50s", want: "v2 v2", most: 2, fewest: 1},
		{name: "a written order", holds: 2, before: pair, commands: "service w image=v2; run 8s", want: "v2 v2", most: 4, fewest: 2},
		{name: "a route", holds: 2, before: chosen + routed, commands: "service w image=v2; run 8s", want: "v2 v2", most: 4, fewest: 2},
		{
			name: "three quick deploys", holds: 4, before: chosen,
			commands: "service w image=v2; run 8s; service w image=v3; run 8s; service w image=v4; run 1m", want: "v4 v4", most: 4, fewest: 1,
		},
		{
			name: "a new leader", holds: 2, before: chosen,
			commands: "service w image=v2; leader; run 5s; leader; run 45s", want: "v2 v2", most: 2, fewest: 1,
		},
		{
			name: "all at once keeps the fallback", holds: 2, before: chosen,
			commands: "service w image=v2 u.parallelism=0; run 50s", want: "v2 v2", most: 2, fewest: 1,
		},
		{
			name: "a bad release is rolled back", holds: 2, before: chosen,
			commands: "service w image=bad u.action=rollback; run 50s", want: "v1 v1", most: 2, fewest: 1,
		},
		{
			name: "an image that cannot be had stops nothing", holds: 2, before: chosen,
			commands: "service w image=missing; run 50s", want: "v1 waiting v1", most: 2, fewest: 2,
		},
		{
			name: "a paused update stops nothing more", holds: 2, before: chosen,
			commands: "service w image=bad u.parallelism=0 restart=none; run 50s", want: "v1", most: 2, fewest: 1,
		},
		{
			name: "two services share the room", holds: 5,
			before:   chosen + "; service x replicas=2 u.order=start-first u.delay=0s; optionaloverlap x",
			commands: "service w image=v2; service x image=v2; run 1m", want: "v2 v2", most: 5, fewest: 2,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			holds := map[string]int{}
			if test.holds > 0 {
				holds["a"] = test.holds
			}
			w := newWorkers(t, holds, 20*time.Second, test.before)

			w.do(test.commands)
			if got := w.images("w"); got != test.want || w.most["a"] != test.most || w.fewestUp != test.fewest {
				t.Errorf("got %q with at most %d tasks and at least %d, want %q with %d and %d",
					got, w.most["a"], w.fewestUp, test.want, test.most, test.fewest)
			}
		})
	}
}

// Whatever the user does, the node never runs more workers than it holds, and the last update completes.
func TestRandomUpdatesStayWithinMemory(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 9))
			pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
			services := []string{"w", "x"}[:1+r.IntN(2)]

			// Some nodes lack reserved room too.
			before, replicas := "node a", 0
			for _, name := range services {
				count := 2 + r.IntN(3)
				replicas += count
				before += fmt.Sprintf("; service %s replicas=%d mem=100M u.order=start-first r.order=start-first u.delay=0s", name, count)
				before += fmt.Sprintf("; optionaloverlap %s; fallback %s", name, name)
			}
			before = strings.Replace(before, "node a", fmt.Sprintf("node a mem=%dM", 100*(replicas+r.IntN(6))), 1)
			holds := replicas + r.IntN(3)
			w := newWorkers(t, map[string]int{"a": holds}, time.Duration(r.IntN(12))*time.Second, before)

			for i := range 8 {
				update := fmt.Sprintf("service %s image=%s u.parallelism=%d u.action=%s",
					pick(services...), pick(fmt.Sprint("v", i+2), "v1", "bad", "missing"), r.IntN(3), pick("pause", "continue", "rollback"))
				w.do(pick(update, update, update, "leader"))
				w.run(time.Duration(r.IntN(15_000)) * time.Millisecond)
			}
			for _, name := range services {
				w.do("service " + name + " image=last u.action=pause")
			}
			w.run(2 * time.Minute)

			if w.most["a"] > holds {
				t.Errorf("%d tasks ran where %d fit", w.most["a"], holds)
			}
			for _, name := range services {
				if state := w.state(name); state != string(swarm.UpdateStateCompleted) {
					t.Errorf("the update of %s is %s, with %s", name, state, w.images(name))
				}
			}
		})
	}
}
