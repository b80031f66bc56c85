package diagnose

import (
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
)

const (
	maxExamined = 6 // tasks of a service
	lately      = 5 * time.Minute
	// stallAfter is when test requests count as stuck, and the tasks are examined while they are.
	stallAfter = 700 * time.Millisecond
	// often is how many log lines or failed connections are no accident.
	often = 3
)

// inquiry is one task with what its node has seen of it. Its log may choose among causes; it never becomes part of a command.
type inquiry struct {
	*service
	checkup.Evidence
	task api.Task
	spec swarm.ContainerSpec
	log  []string
	// ailing: the service is known to fail, so what would be a remark is taken for a cause.
	ailing bool
	stalls bool  // requests wait long
	err    error // why there is no Evidence
	// refusesVisitors: what the app logs about refused requests is not just the trace of test requests and scanners.
	refusesVisitors bool
}

func (s *service) inquire(t api.Task) *inquiry {
	q := &inquiry{service: s, task: t, spec: orZero(t.Spec.ContainerSpec)}
	q.err = s.src.get(s.ctx, extraWait, checkup.Path+"/"+t.NodeID+"/task?container="+url.QueryEscape(orZero(t.Status.ContainerStatus).ContainerID), &q.Evidence)
	return q
}

func (c *cluster) recentLog(t api.Task) []string {
	return c.logs(t, fmt.Sprint("tail=100&since=", c.now.Add(-lately).Unix()))
}

// weigh quotes the log. In a service that works, what has happened once or twice is only advice.
func (q *inquiry) weigh(f Finding, lines []string) Finding {
	if !q.ailing && len(lines) < often {
		f.Severity = checkup.Advice
	}
	f.Logs = append(f.Logs, tail(lines, 1)...)
	return f
}

func (q *inquiry) causes() []Finding {
	return slices.Concat(q.checkLimits(), q.checkFiles(), q.checkLookups(), q.checkCalls(), q.checkConnections(), q.checkSettings())
}

// investigate asks what check does not, because it is costly: it sends requests, and examines running tasks. It also lists what it has checked.
func (s *service) investigate(known []Finding) (found []Finding, checked []string) {
	var probed []Finding
	var sent int
	answered, stalls := make(chan struct{}), s.health().Has(health.Slow, health.Hangs, health.Overloaded)
	go func() {
		defer close(answered)
		probed, sent = s.probeRoutes()
	}()
	select {
	case <-answered:
	case <-time.After(stallAfter):
		stalls = true
	}
	tasks := s.samples()
	inquiries := make([]*inquiry, len(tasks))
	var all sync.WaitGroup
	for i, t := range tasks {
		all.Go(func() { inquiries[i] = s.inquire(t) })
	}
	all.Wait()
	<-answered
	known = s.withUpstream(known, inquiries)
	known = slices.Concat(known, s.checkStatuses(), probed)
	ailing := checkup.HasProblem(known) || s.health().Has(health.NoNetwork) || s.health().Has(ofTasks...)
	// A test request and the clients fare equally badly. That may be as the app wants it, but it is worth a search for a cause.
	refused := hasCheck(known, "probe") && hasCheck(known, "status")
	ailing = ailing || refused
	causes := firstOfEachCheck(each(inquiries, func(q *inquiry) []Finding {
		q.ailing, q.stalls, q.log = ailing, stalls && ailing, s.recentLog(q.task)
		q.refusesVisitors = s.health().Has(health.Refuses) || refused && s.health().Traffic.Errors == 0
		if !ailing {
			q.log = withoutClientErrors(q.log)
		}
		causes := q.causes()
		return append(causes, q.checkLog(slices.Concat(known, causes))...)
	}))
	// What the tasks' states show comes first. Counts and probes only show the effect.
	var effects []Finding
	for _, f := range known {
		if !slices.Contains([]string{"requests", "slow", "hangs", "refuses", "memory-kill", "cron-hangs", "status", "probe"}, f.Check) {
			found = append(found, f)
		} else if !hasCheck(causes, f.Check) {
			effects = append(effects, f)
		}
	}
	found = slices.Concat(found, s.compareBinds(inquiries, ailing), causes, s.checkPileUp(stalls && ailing))
	found = s.withEffects(found, effects)
	// No change of a service takes a node down, and no rollback brings one back.
	if checkup.HasProblem(where(found, func(f Finding) bool { return f.Check != "node-down" })) {
		found = append(found, s.lastChange()...)
	}
	return about("service "+s.Spec.Name, found...), s.checked(sent, inquiries)
}

func (s *service) checked(probes int, tasks []*inquiry) []string {
	list := []string{"tasks and their placement", "volumes"}
	if h := s.health(); h.State != "" {
		list = append(list, "backups")
		if h.Traffic.Requests > 0 {
			list = append(list, fmt.Sprintf("errors and latency of the last %d requests to routes", h.Traffic.Requests))
		}
	}
	if probes > 0 {
		list = append(list, fmt.Sprintf("%d test requests through the nodes", probes))
	}
	if i := slices.IndexFunc(tasks, func(q *inquiry) bool { return q.err != nil }); i >= 0 {
		list = append(list, fmt.Sprintf("but not the inside of %s (%v)", s.taskName(tasks[i].task), tasks[i].err))
	} else if len(tasks) > 0 {
		list = append(list, fmt.Sprintf("limits, mounts, DNS lookups, connections and logs of %d of %d running tasks", len(tasks), len(s.running)))
	}
	return list
}

// samples are running tasks, of as many nodes as may be.
func (s *service) samples() []api.Task {
	var first, further []api.Task
	seen := map[string]bool{}
	for _, t := range s.running {
		if seen[t.NodeID] {
			further = append(further, t)
		} else if s.byID[t.NodeID].Status.State == swarm.NodeStateReady {
			first, seen[t.NodeID] = append(first, t), true
		}
	}
	all := append(first, further...)
	return all[:min(len(all), maxExamined)]
}

func firstOfEachCheck(list []Finding) (first []Finding) {
	for _, f := range problemsFirst(list) {
		if !hasCheck(first, f.Check) {
			first = append(first, f)
		}
	}
	return first
}

func hasCheck(list []Finding, checks ...string) bool {
	return slices.ContainsFunc(list, func(f Finding) bool { return slices.Contains(checks, f.Check) })
}

func (q *inquiry) checkLimits() (found []Finding) {
	name, limit := q.taskName(q.task), limits(q.task.Spec)
	if q.MemoryKills > 0 {
		f := q.outOfMemory("memory-kill", fmt.Sprintf("%d processes inside %s", q.MemoryKills, name), q.task, q.KilledBelowLimit)
		if !q.health().Has(health.Memory) && q.now.Sub(q.task.Status.Timestamp) > lately {
			f = q.weigh(f, nil)
		}
		found = append(found, f)
	}
	if q.Periods >= 50 && 2*q.Throttled > q.Periods && limit.NanoCPUs > 0 {
		more := min(2*limit.NanoCPUs, q.byID[q.task.NodeID].Description.Resources.NanoCPUs)
		found = append(found, problem("throttled", q.update("--limit-cpu {}", cpus(more)), "%s is throttled by its CPU limit of %s, %d%% of the time that it runs",
			name, cpus(limit.NanoCPUs), 100*q.Throttled/q.Periods))
	}
	if q.Zombies >= 10 && !orZero(q.spec.Init) {
		fix := q.update("--init").WithNote("That collects orphans. A program must wait for its own children.")
		found = append(found, q.weigh(problem("zombies", fix, "%s has %d zombie processes: they have ended, and nobody waits for them", name, q.Zombies), nil))
	}
	if q.RefusedForks > 0 && limit.Pids > 0 {
		f := problem("pids-limit", q.update("--limit-pids {}", 4*limit.Pids), "%s has reached its limit of %d processes and threads %d times", name, limit.Pids, q.RefusedForks)
		found = append(found, q.weigh(f, q.said("resource temporarily unavailable", "fork", "new thread")))
	}
	if lines := q.said("too many open files", "emfile"); q.MaxFiles > 0 && (len(lines) > 0 || 10*q.Files >= 9*q.MaxFiles) {
		fix := q.update("--ulimit-add nofile={}", 4*q.MaxFiles).WithNote("If the number only grows, the program leaks file descriptors.")
		found = append(found, q.weigh(problem("open-files", fix, "%s has %d open files, and its limit is %d", name, q.Files, q.MaxFiles), lines))
	}
	return found
}
