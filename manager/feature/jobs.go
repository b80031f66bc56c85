package feature

import (
	"context"
	"slices"
	"sync"
	"time"

	"skein/manager/store"
	"skein/runtime/backoff"
)

// Job is something to do for some names, at a time or at once.
type Job struct {
	Names []string
	// Kind keeps the failures of one kind of job from delaying another.
	Kind string
	At   time.Time
	// Nodes are those without which it cannot go on. It is cancelled when one is not up any more.
	Nodes []string
	Run   func(context.Context) error
}

func (j Job) key() string { return j.Kind + " " + j.Names[0] }

// Jobs runs what the store calls for, one job at a time for each name. One that fails is tried again after a growing pause.
type Jobs struct {
	retries backoff.Doubling

	mu       sync.Mutex
	running  map[string]*running
	awaited  map[string]int // names that calls of Do have asked for
	failures map[string]failure
	ended    chan struct{} // capacity 1
}

type running struct {
	nodes  []string
	yields bool // to Do
	cancel func()
	done   chan struct{}
}

type failure struct {
	count int
	until time.Time
}

// lookPause bounds how often a busy store is looked at.
const lookPause = 50 * time.Millisecond

// NewJobs returns Jobs of which none runs.
func NewJobs(retries backoff.Doubling) *Jobs {
	return &Jobs{retries: retries, running: map[string]*running{}, awaited: map[string]int{}, failures: map[string]failure{}, ended: make(chan struct{}, 1)}
}

// Run asks plan after each change of an object of the kinds, and starts the jobs that are due, until ctx is done.
func (j *Jobs) Run(ctx context.Context, env Env, plan func(store.ReadTx) []Job, kinds ...store.Kind) error {
	w := env.Store.Watch(kinds...)
	defer w.Close()
	var all sync.WaitGroup
	defer all.Wait()
	for {
		w.Discard()
		began := time.Now()
		var due <-chan time.Time
		if next := j.look(ctx, env, plan, &all); !next.IsZero() {
			due = time.After(time.Until(next))
		}
		pause := time.After(max(lookPause, 10*time.Since(began)))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-due:
			continue
		case <-j.ended:
			continue
		case <-w.C():
		}
		select {
		case <-ctx.Done():
		case <-pause:
		}
	}
}

// look plans under the lock: a job that ends meanwhile must not be planned again from the view before its changes.
func (j *Jobs) look(ctx context.Context, env Env, plan func(store.ReadTx) []Job, all *sync.WaitGroup) (next time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	var jobs []Job
	err := env.Store.View(func(tx store.ReadTx) {
		for _, r := range j.running {
			if slices.ContainsFunc(r.nodes, func(id string) bool { return !IsReady(tx.Node(id)) }) {
				r.cancel()
			}
		}
		jobs = plan(tx)
	})
	if err != nil {
		env.Log.Warn("plan work", "err", err)
	}
	failures := map[string]failure{}
	for _, job := range jobs {
		if f, failed := j.failures[job.key()]; failed {
			if failures[job.key()] = f; f.until.After(job.At) {
				job.At = f.until
			}
		}
		switch {
		case j.inTheWay(job.Names) != nil, j.isAwaited(job.Names):
		case job.At.After(time.Now()):
			if next.IsZero() || job.At.Before(next) {
				next = job.At
			}
		default:
			own, end := j.begin(ctx, job, true)
			all.Go(func() {
				err := job.Run(own)
				if err != nil && ctx.Err() == nil {
					env.Log.Warn("work failed, trying again", "kind", job.Kind, "name", job.Names[0], "err", err)
				}
				end(err != nil && own.Err() == nil)
			})
		}
	}
	j.failures = failures
	return next
}

func (j *Jobs) inTheWay(names []string) *running {
	for _, name := range names {
		if r := j.running[name]; r != nil {
			return r
		}
	}
	return nil
}

// begin takes the names. The caller has the lock.
func (j *Jobs) begin(ctx context.Context, job Job, yields bool) (_ context.Context, end func(failed bool)) {
	ctx, cancel := context.WithCancel(ctx)
	r := &running{job.Nodes, yields, cancel, make(chan struct{})}
	for _, name := range job.Names {
		j.running[name] = r
	}
	return ctx, func(failed bool) {
		cancel()
		j.mu.Lock()
		defer j.mu.Unlock()
		for _, name := range job.Names {
			delete(j.running, name)
		}
		if f := j.failures[job.key()]; failed {
			j.failures[job.key()] = failure{f.count + 1, time.Now().Add(j.retries.At(f.count))}
		} else {
			delete(j.failures, job.key())
		}
		close(r.done)
		j.lookAgain()
	}
}

func (j *Jobs) lookAgain() {
	select {
	case j.ended <- struct{}{}:
	default:
	}
}

func (j *Jobs) isAwaited(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return j.awaited[name] > 0 })
}

// reserve keeps planned jobs off some names until release. A cancelled job is planned again at once, and would otherwise take its names
// back before the person's job gets them, on one processor every time.
func (j *Jobs) reserve(names []string) (release func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, name := range names {
		j.awaited[name]++
	}
	return func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		for _, name := range names {
			j.awaited[name]--
			if j.awaited[name] == 0 {
				delete(j.awaited, name)
			}
		}
		j.lookAgain()
	}
}

// Do runs a job that a person has asked for. It cancels planned ones that are in its way, and waits for other people's.
func (j *Jobs) Do(ctx context.Context, job Job) error {
	release := j.reserve(job.Names)
	defer release()
	for {
		j.mu.Lock()
		other := j.inTheWay(job.Names)
		if other == nil {
			ctx, end := j.begin(ctx, job, false)
			j.mu.Unlock()
			defer end(false)
			return job.Run(ctx)
		}
		j.mu.Unlock()
		if other.yields {
			other.cancel()
		}
		select {
		case <-other.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
