package tasks

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/agent/engine/record"
	"skein/agent/task"
	"skein/manager/api"
	"skein/manager/api/rotation"
	"skein/runtime/reason"
)

// rotateAgain is the pause after files could not be replaced.
const rotateAgain = 5 * time.Second

// broadcast wakes all who wait. Its zero value is ready.
type broadcast struct {
	mu sync.Mutex
	c  chan struct{}
}

func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c == nil {
		b.c = make(chan struct{})
	}
	return b.c
}

func (b *broadcast) wake() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c != nil {
		close(b.c)
		b.c = nil
	}
}

// SecretsChanged has running tasks look at their secrets and configs (task.Rotator).
func (x *Executor) SecretsChanged() { x.secrets.wake() }

// rotator keeps the files of a task up to date.
type rotator struct {
	refs    []rotation.Reference // in the order of controller.referencedFiles
	changed *broadcast
	applied []*api.DependencyRecord // what the files were last made of
	problem string                  // as last reported
}

// newRotator returns nil for a task whose files never change.
func newRotator(spec swarm.TaskSpec, changed *broadcast) *rotator {
	refs := rotation.References(&swarm.ServiceSpec{TaskTemplate: spec})
	for i, r := range refs {
		refs[i] = rotation.ParseKey(r.ID)
	}
	if !slices.ContainsFunc(refs, rotation.Reference.InPlace) {
		return nil
	}
	return &rotator{refs: refs, changed: changed}
}

// wakeups say when to call rotate again. Both are nil for a nil rotator.
func (r *rotator) wakeups() (changed <-chan struct{}, retry <-chan time.Time) {
	if r == nil {
		return nil, nil
	}
	if r.problem != "" {
		retry = time.After(rotateAgain)
	}
	return r.changed.next(), retry
}

// newContents returns what the managers have sent; nil if that is nothing new, or not all yet, as after a restart of the daemon.
func (t *controller) newContents() (sent []*api.DependencyRecord) {
	if t.rotator == nil {
		return nil
	}
	for _, r := range t.rotator.refs {
		sent = append(sent, t.dependency(r.Key()))
	}
	if slices.Contains(sent, nil) || slices.Equal(sent, t.rotator.applied) {
		return nil
	}
	return sent
}

// rotate replaces the files of the running container and signals it. It returns a task.Notice when that begins or ceases to fail.
func (t *controller) rotate(ctx context.Context, c record.Container) error {
	sent := t.newContents()
	if sent == nil {
		return nil
	}
	r, problem := t.rotator, ""
	var mounted []rotation.Reference
	for i, f := range t.referencedFiles() {
		if !isSeed(f) {
			mounted = append(mounted, r.refs[i])
		}
	}
	err := t.Secrets.Replace(t.a.TaskId, c.State.Pid, t.files(), func(changed []int) error {
		signalled := map[string]bool{}
		for _, i := range changed {
			if ref := mounted[i]; ref.InPlace() && ref.OnChange != rotation.File && !signalled[ref.OnChange] {
				signalled[ref.OnChange] = true
				if err := t.Engine.ContainerKill(ctx, c.ID, ref.OnChange); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if r.applied = sent; err != nil {
		r.applied, problem = nil, "it keeps old secrets or configs: "+err.Error()
	}
	if problem == r.problem {
		return nil
	}
	r.problem = problem
	return task.Notice{Code: reason.OldSecrets, Text: problem}
}
