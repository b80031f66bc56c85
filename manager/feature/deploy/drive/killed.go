package drive

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/specdefault"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// This file finds the old tasks that were killed after their grace period. Their status alone does not tell: an image's STOPSIGNAL KILL
// and a lack of memory during the stop leave the same one. So the leader also notes how long each stop took.

const exitCodeKilled = 137

// orderedStop is the order to stop an old task that was running.
type orderedStop struct {
	service  string
	at       int64 // by the log's clock, in nanoseconds
	grace    time.Duration
	nodeLost bool
}

// noteStops remembers when old tasks were told to stop. The store forgets that when they end.
func (p *pass) noteStops() {
	for _, st := range p.Steps {
		svc := p.service(st.Name)
		if svc == nil || !st.Stake().IsResponsible() || st.Written.IsZero() {
			continue
		}

		p.tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
			isStopping := t.State() == api.TaskRunning && t.Desired() > api.TaskRunning
			if isStopping && t.Revision() != svc.Revision && t.Updated() >= p.Started.UnixNano() {
				p.noteStop(svc, t.Task())
			}
			return true
		})
	}
}

func (p *pass) noteStop(svc *store.Service, t *store.Task) {
	stop, known := p.listener.stops[t.ID]
	if spec := svc.Revs[t.Revision]; !known && spec != nil {
		stop = orderedStop{service: svc.Name, at: t.Updated, grace: graceOf(spec.TaskTemplate.ContainerSpec)}
	}

	stop.nodeLost = stop.nodeLost || orchestrator.OnDownNode(p.tx, t)
	p.listener.stops[t.ID] = stop
}

// graceOf returns 0 for a container that is meant to be killed at once.
func graceOf(c *swarm.ContainerSpec) time.Duration {
	if c == nil || slices.Contains([]string{"KILL", "SIGKILL", "9"}, strings.ToUpper(c.StopSignal)) {
		return 0
	}
	return *cmp.Or(c.StopGracePeriod, new(specdefault.StopGracePeriod))
}

// endedInKill takes the task as it is now, or nil if it is no longer kept.
func (s orderedStop) endedInKill(t *store.Task) bool {
	if t == nil || s.nodeLost || s.grace == 0 {
		return false
	}

	wasKilled := t.State == api.TaskShutdown && t.Status.GetExitCode() == exitCodeKilled
	return wasKilled && time.Duration(t.Updated-s.at) >= s.grace
}

// warnOfKilledTasks adds one line for all services. It waits for no task that is still stopping.
func (p *pass) warnOfKilledTasks() {
	services := map[string]bool{}
	for id, stop := range p.listener.stops {
		if stop.endedInKill(p.tx.Task(id)) {
			services[stop.service] = true
		}
	}
	if len(services) == 0 {
		return
	}

	const text = `warning: old tasks of %.500s were killed after their grace period: have the program handle SIGTERM (in a shell, start it with "exec"), or raise stop_grace_period`
	p.warnOnce(fmt.Sprintf(text, strings.Join(slices.Sorted(maps.Keys(services)), ", ")))
}
