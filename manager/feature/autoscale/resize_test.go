package autoscale

import (
	"errors"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/runtime/reason"
)

const auto = "resources.mode=auto resources.memory.max=900M resources.window=10m "

func sized(reservationMiB, limitMiB int64) func(*swarm.ServiceSpec) {
	return func(s *swarm.ServiceSpec) {
		s.TaskTemplate.Resources = &swarm.ResourceRequirements{Reservations: &swarm.Resources{MemoryBytes: reservationMiB * mib}, Limits: &swarm.Limit{MemoryBytes: limitMiB * mib, NanoCPUs: 2e8}}
	}
}

func (w *world) memoryAfter(d time.Duration, reservationMiB, limitMiB int64, says string) {
	w.t.Helper()
	w.after(d, 1, says)
	if got := w.web().Resources.Current.Memory; got != (load.Allowance{Reservation: reservationMiB * mib, Limit: limitMiB * mib}) {
		w.t.Fatalf("memory %d/%d MiB, want %d/%d:\n%s", got.Reservation/mib, got.Limit/mib, reservationMiB, limitMiB, w.decisions())
	}
}

func TestRecommendationChangesNothing(t *testing.T) {
	simulate(t, func(w *world) {
		w.cpus, w.memory = 0.2, 100*mib
		w.put("web", "resources.mode=recommend resources.window=1m", sized(800, 800))
		w.quiet(func() { w.memoryAfter(5*minute, 800, 800, "") })
		want := load.Size{CPU: load.Allowance{Reservation: 23e7, Limit: 4e8}, Memory: load.Allowance{Reservation: 115 * mib, Limit: 150 * mib}}
		if got := w.web().Resources.Recommended; got != want || w.limits != nil {
			t.Errorf("recommended %v, want %v; sent %v", got, want, w.limits)
		}
	})
}

func TestResizeIsKnownToTheScheduler(t *testing.T) {
	simulate(t, func(w *world) {
		w.memory = 100 * mib
		w.put("web", auto, sized(800, 800))
		w.pass(2 * second)
		task := w.running("web")[0]
		w.put("other", "", sized(724, 0))
		w.memoryAfter(6*minute, 800, 800, "nothing is lowered for another")
		if len(w.running("other")) != 0 {
			t.Error("the node is overcommitted")
		}
		w.elect() // five minutes of the window are stored
		w.memoryAfter(6*minute, 115, 150, "")
		w.elect() // by their specs the two do not fit
		w.memory = 400 * mib
		w.memoryAfter(6*second, 300, 600, "node n1 has no room")
		if len(w.running("other")) != 1 || w.running("web")[0] != task || w.limits.MemoryBytes != 600*mib || w.limits.NanoCpus != 2e8 {
			t.Errorf("other runs %v; web ran %s and runs %v with %v", w.running("other"), task, w.running("web"), w.limits)
		}
		w.quiet(func() { w.pass(20 * minute) })

		w.put("web", "", sized(800, 800))
		w.pass(10 * second)
		sampled := w.sampled
		if w.pass(minute); w.limits.MemoryBytes != 800*mib || w.sampled != sampled {
			t.Errorf("without labels: limits %v, %d more samples", w.limits, w.sampled-sampled)
		}
	})
}

func TestResizeIsCautious(t *testing.T) {
	simulate(t, func(w *world) {
		w.memory = 100 * mib
		w.put("web", auto+"freeze=on", sized(0, 400))
		w.memoryAfter(11*minute, 0, 400, "frozen")
		w.nodeErr = errors.New("no response")
		w.put("web", auto, sized(0, 400))
		w.memoryAfter(minute, 115, 400, "data is missing")
		w.nodeErr = nil
		w.put("web", auto+"resources.memory.max=64M", sized(0, 400))
		w.memoryAfter(minute, 64, 400, "too much memory for a limit of 64MiB")
		w.put("web", auto, sized(0, 400))
		w.memoryAfter(minute, 115, 150, "")
		w.report(w.running("web")[0], api.TaskFailed, reason.OutOfMemory)
		w.memoryAfter(minute, 173, 225, "")
		young := w.limits.MemoryBytes / mib
		if w.pass(startupTime); young != 400 || w.limits.MemoryBytes != 225*mib {
			t.Errorf("the next task has %d MiB at its start, then %d", young, w.limits.MemoryBytes/mib)
		}
	})
}
