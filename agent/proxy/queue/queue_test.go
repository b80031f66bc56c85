package queue

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// onePlace asks for the only place of a task.
func onePlace(task *Task, arrived time.Time) Request {
	choose := func() (*Task, bool) {
		if task.Taken() > 0 {
			return nil, true
		}
		return task, true
	}
	return Request{Choose: choose, Kind: task, Arrived: arrived, Deadline: time.Now().Add(time.Second)}
}

func TestOldestGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		var task Task
		first, _ := q.Enter(t.Context(), onePlace(&task, time.Now()))

		var served []int64
		for _, second := range []int64{2, 4, 1, 3} {
			go func() {
				place, _ := q.Enter(t.Context(), onePlace(&task, time.Unix(second, 0)))
				served = append(served, second)
				place.Free()
			}()
			synctest.Wait()
		}
		first.Free()
		synctest.Wait()

		if !slices.Equal(served, []int64{1, 2, 3, 4}) {
			t.Errorf("served in the order %v", served)
		}
	})
}

func TestRefusals(t *testing.T) {
	tests := []struct {
		name      string
		ahead     int
		otherTask bool
		lane      Lane
		want      error
		after     time.Duration
	}{
		{name: "a free place"},
		{name: "the last to be let in", ahead: MaxWaiting, want: ErrTimeout, after: time.Second},
		{name: "a full queue", ahead: MaxWaiting + 1, want: ErrFull},
		{name: "beside a full lane", ahead: MaxWaiting + 1, lane: LaneOther, want: ErrTimeout, after: time.Second},
		{name: "a free place beside a full queue", ahead: MaxWaiting + 1, otherTask: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var q Queue
				var others sync.WaitGroup
				defer others.Wait()

				task := &Task{}
				request := onePlace(task, time.Now())
				for range test.ahead {
					others.Go(func() { _, _ = q.Enter(t.Context(), request) })
				}
				synctest.Wait()

				if test.otherTask {
					task = &Task{}
				}
				last := onePlace(task, time.Now())
				last.Lane = test.lane

				_, err := q.Enter(t.Context(), last)
				if took := time.Since(request.Arrived); !errors.Is(err, test.want) || took != test.after {
					t.Errorf("got %v after %v, want %v after %v", err, took, test.want, test.after)
				}
			})
		})
	}
}

const (
	modelTasks = 4
	modelLimit = 2
	tick       = time.Millisecond
)

// model is a service whose requests count for themselves what they hold and wait for.
type model struct {
	t     *testing.T
	queue Queue
	tasks [modelTasks]struct {
		Task
		drained atomic.Bool
		open    atomic.Int32
	}
	waiting [1 << modelTasks]atomic.Int32 // by the set of tasks that they accept
	served  atomic.Int32
}

// choose returns the index of a task of the set that has room, or -1.
func (m *model) choose(set int) (index int, mayWait bool) {
	for i := range m.tasks {
		if set&(1<<i) == 0 || m.tasks[i].drained.Load() {
			continue
		}
		if m.tasks[i].Taken() < modelLimit {
			return i, true
		}
		mayWait = true
	}
	return -1, mayWait
}

// visit uses whole ticks, so that places are freed at the very moments at which others give up.
func (m *model) visit(random *rand.Rand) {
	ticks := func(most int) time.Duration { return time.Duration(random.IntN(most)) * tick }
	ctx, cancel := context.WithTimeout(m.t.Context(), ticks(15))
	defer cancel()

	set := random.IntN(len(m.waiting))
	var chosen int
	request := Request{Kind: set, Arrived: time.Now(), Deadline: time.Now().Add(ticks(10))}
	request.Lane = Lane(random.IntN(laneCount))
	if random.IntN(2) == 0 {
		request.Overtime = ticks(10)
	}
	request.Choose = func() (task *Task, mayWait bool) {
		chosen, mayWait = m.choose(set)
		if chosen >= 0 {
			task = &m.tasks[chosen].Task
		}
		return task, mayWait
	}

	for range 1 + random.IntN(3) {
		m.waiting[set].Add(1)
		place, err := m.queue.Enter(ctx, request)
		m.waiting[set].Add(-1)
		if err != nil {
			return
		}

		if open := m.tasks[chosen].open.Add(1); open > modelLimit {
			m.t.Errorf("task %d has %d open requests", chosen, open)
		}
		time.Sleep(ticks(5))
		m.tasks[chosen].open.Add(-1)
		m.served.Add(1)

		place.Free()
		defer place.Free()
	}
}

func (m *model) checkAtRest() {
	synctest.Wait()

	var open, waiting int
	for i := range m.tasks {
		task := &m.tasks[i]
		open += task.Taken()
		if task.Taken() != int(task.open.Load()) {
			m.t.Errorf("task %d has %d places taken by %d requests", i, task.Taken(), task.open.Load())
		}
	}

	for set := range m.waiting {
		waiting += int(m.waiting[set].Load())
		if free, mayWait := m.choose(set); m.waiting[set].Load() > 0 && (free >= 0 || !mayWait) {
			m.t.Errorf("a request waits for the tasks %04b without need", set)
		}
	}

	if queued, occupied := m.queue.Len(); queued != waiting || occupied != open {
		m.t.Errorf("the queue counts %d waiting and %d open, want %d and %d", queued, occupied, waiting, open)
	}
}

func TestNoPlaceIsLostOrGivenTwice(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				m := &model{t: t}

				var visitors sync.WaitGroup
				for range 100 {
					for range random.IntN(6) {
						own := rand.New(rand.NewPCG(seed, random.Uint64()))
						visitors.Go(func() { m.visit(own) })
					}
					if random.IntN(5) == 0 {
						m.tasks[random.IntN(modelTasks)].drained.Store(random.IntN(3) == 0)
						m.queue.Dispatch()
					}
					m.checkAtRest()
					time.Sleep(tick)
				}

				visitors.Wait()
				m.checkAtRest()
				if len(m.queue.kinds) > 0 || m.served.Load() == 0 {
					t.Errorf("%d kinds are left after %d requests were served", len(m.queue.kinds), m.served.Load())
				}
			})
		})
	}
}
