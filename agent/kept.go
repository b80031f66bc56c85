package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"skein/agent/statefile"
	"skein/agent/task"
	"skein/manager/api"
	"skein/manager/api/recoverypb"
)

const recoveryFormat = 1

// recoveryRecord is what a node must not forget of recoveries. It is a stored format.
type recoveryRecord struct {
	Format  int
	Refused uint64 `json:",omitempty"` // see consent.Gate
	// Candidates are the tasks that the node had when it began to follow a recovered cluster. Its first full set decides which are Kept.
	Candidates map[string]*api.Assignment `json:",omitempty"`
	Kept       map[string]*api.Assignment `json:",omitempty"`
}

// addCandidates takes the tasks that have a container, but for those that their own cluster had done with.
func (r *recoveryRecord) addCandidates(ids []string, k *knowledge) {
	for _, id := range ids {
		a := k.assignments[id]
		done := api.TaskState(a.GetDesired()) >= api.TaskShutdown || api.TaskState(k.reports[id].GetState()) == api.TaskComplete
		if !done && r.Kept[id] == nil && r.Candidates[id] == nil {
			r.Candidates[id] = &api.Assignment{TaskId: id, ServiceName: a.GetServiceName(), SpecJson: a.GetSpecJson(), Gateway4: a.GetGateway4(), Attachments: a.GetAttachments()}
		}
	}
}

// keptTasks is an executor that leaves the containers of kept tasks alone: those that the state of a recovered cluster does not know. They
// have neither an assignment nor a worker, and stay as they are until an admin confirms the recovery.
type keptTasks struct {
	task.Executor
	path string
	log  *slog.Logger

	writing sync.Mutex
	record  atomic.Pointer[recoveryRecord] // immutable
}

func (k *keptTasks) current() *recoveryRecord { return cmp.Or(k.record.Load(), &recoveryRecord{}) }

func (k *keptTasks) open(path string, x task.Executor, log *slog.Logger) error {
	k.Executor, k.path, k.log = x, path, log
	var r recoveryRecord
	_, err := statefile.Read(path, func(b []byte) error {
		r = recoveryRecord{}
		return statefile.Decode(b, recoveryFormat, &r)
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read which containers are kept after a recovery: %w: remove %s to give them up", err, path)
	}
	k.record.Store(&r)
	return nil
}

// change takes effect even if the file cannot be written.
func (k *keptTasks) change(f func(*recoveryRecord)) {
	k.writing.Lock()
	defer k.writing.Unlock()
	old := k.current()
	r := &recoveryRecord{Format: recoveryFormat, Refused: old.Refused, Candidates: map[string]*api.Assignment{}, Kept: map[string]*api.Assignment{}}
	maps.Copy(r.Candidates, old.Candidates)
	maps.Copy(r.Kept, old.Kept)
	f(r)
	k.record.Store(r)
	b, err := json.Marshal(r)
	if err == nil {
		err = statefile.Write(k.path, b)
	}
	if err != nil {
		k.log.Error("cannot write what this node knows of a recovery; a restart of the daemon would forget it", "path", k.path, "err", err)
	}
}

// decide keeps the candidates that a full set lacks, and returns their ids.
func (k *keptTasks) decide(set []*api.Assignment) (ids []string) {
	if len(k.current().Candidates) == 0 {
		return nil
	}
	k.change(func(r *recoveryRecord) {
		for _, a := range set {
			delete(r.Candidates, a.TaskId)
		}
		ids = slices.Sorted(maps.Keys(r.Candidates))
		maps.Copy(r.Kept, r.Candidates)
		clear(r.Candidates)
	})
	if len(ids) > 0 {
		k.log.Warn("the recovered cluster does not know some tasks: their containers stay until \"skein swarm recovery confirm\"", "tasks", ids)
	}
	return ids
}

func (k *keptTasks) list() (list []*recoverypb.KeptTask) {
	for id, a := range k.current().Kept {
		list = append(list, &recoverypb.KeptTask{Id: id, Service: a.ServiceName})
	}
	return list
}

// Controller rejects a task that was given the id or an address of a kept one, of which the managers know nothing. Its successor gets others.
func (k *keptTasks) Controller(a *api.Assignment, networks map[string]*api.NetworkRecord, dependency task.Dependency) (task.Controller, error) {
	for _, kept := range k.current().Kept {
		if clash(a, kept) {
			return nil, task.Fatal{Err: fmt.Errorf("a container of service %s, which is kept after a recovery, has this task's id or address: see \"skein swarm recovery\"", kept.ServiceName)}
		}
	}
	return k.Executor.Controller(a, networks, dependency)
}

func clash(a, kept *api.Assignment) bool {
	for _, x := range a.Attachments {
		for _, y := range kept.Attachments {
			if x.NetworkId == y.NetworkId && x.Addr4 == y.Addr4 {
				return true
			}
		}
	}
	return a.TaskId == kept.TaskId || a.Gateway4 != "" && a.Gateway4 == kept.Gateway4
}

// Tasks leaves the kept ones out: they are no orphans.
func (k *keptTasks) Tasks(ctx context.Context) ([]string, error) {
	ids, err := k.Executor.Tasks(ctx)
	r := k.current()
	return slices.DeleteFunc(ids, func(id string) bool { return r.Kept[id] != nil || r.Candidates[id] != nil }), err
}

// RemoveTask spares a kept container when the rejected task of its id is removed.
func (k *keptTasks) RemoveTask(ctx context.Context, id string) error {
	if k.current().Kept[id] != nil {
		return nil
	}
	return k.Executor.RemoveTask(ctx, id)
}

// remove ends kept tasks as any other, with their stop signal and grace period. What fails stays kept.
func (k *keptTasks) remove(ctx context.Context, ids []string) {
	var all sync.WaitGroup
	for _, id := range ids {
		a := k.current().Kept[id]
		if a == nil {
			continue
		}
		all.Go(func() {
			err := k.end(ctx, a)
			if err != nil {
				k.log.Error("remove the container of a kept task", "task", id, "err", err)
				return
			}
			k.change(func(r *recoveryRecord) { delete(r.Kept, id) })
		})
	}
	all.Wait()
}

func (k *keptTasks) end(ctx context.Context, a *api.Assignment) error {
	if len(a.SpecJson) > 0 { // else the journal had lost it, with the power: its container does not run
		c, err := k.Executor.Controller(a, nil, func(string) *api.DependencyRecord { return nil })
		if err == nil {
			err = c.Shutdown(ctx)
		}
		if err != nil {
			return err
		}
	}
	return k.Executor.RemoveTask(ctx, a.TaskId)
}

// Kept reports whether the node keeps a task's container although the recovered cluster does not know the task.
func (a *Agent) Kept(taskID string) bool { return a.kept.current().Kept[taskID] != nil }
