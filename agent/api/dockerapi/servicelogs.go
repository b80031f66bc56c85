package dockerapi

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"skein/agent/api/dockerapi/tasklogs"
	"skein/manager/api"
)

// logsRelist is how often a follower looks for new tasks.
const logsRelist = 2 * time.Second

// taskWriter returns the function that writes the lines of one task.
func (l *logWriter) taskWriter(t tasklogs.Task) func(*api.LogChunk) error {
	details := detailsOf(map[string]string{
		"com.docker.swarm.node.id": t.NodeID, "com.docker.swarm.service.id": t.ServiceID, "com.docker.swarm.task.id": t.ID,
	})
	return func(c *api.LogChunk) error {
		line := c.GetLine()
		if n := len(line); n == 0 || line[n-1] != '\n' {
			line = append(slices.Clip(line), '\n')
		}
		return l.line(time.Unix(0, c.GetTime()), c.GetStream() == 2, details, line)
	}
}

func (h *handlers) taskLogs(w http.ResponseWriter, r *http.Request) error {
	ctl, ref, err := h.onObject(r)
	if err != nil {
		return err
	}
	q, err := readLogQuery(r.URL.Query())
	if err != nil {
		return err
	}
	obj, err := ctl.GetTask(r.Context(), &api.GetRequest{Ref: ref})
	if err != nil {
		return err
	}
	var t tasklogs.Task
	if err := decodeObject(obj.GetJson(), &t, "task "+ref); err != nil {
		return err
	}
	return h.streamTaskLogs(w, r, q, t.TTY(), func(context.Context) ([]tasklogs.Task, error) { return []tasklogs.Task{t}, nil }, false)
}

func (h *handlers) serviceLogs(w http.ResponseWriter, r *http.Request) error {
	ctl, ref, err := h.onObject(r)
	if err != nil {
		return err
	}
	q, err := readLogQuery(r.URL.Query())
	if err != nil {
		return err
	}
	obj, err := ctl.GetService(r.Context(), &api.GetRequest{Ref: ref})
	if err != nil {
		return err
	}
	var svc struct {
		ID   string
		Spec struct {
			TaskTemplate struct{ ContainerSpec *struct{ TTY bool } }
		}
	}
	if err := decodeObject(obj.GetJson(), &svc, "service "+ref); err != nil {
		return err
	}
	cs := svc.Spec.TaskTemplate.ContainerSpec
	list := func(ctx context.Context) ([]tasklogs.Task, error) {
		req := listRequest(Filters{"service": {svc.ID}}, false)
		return listAll[tasklogs.Task](ctx, req, lists(ctl.ListTasks), "a task of service "+ref)
	}
	return h.streamTaskLogs(w, r, q, cs != nil && cs.TTY, list, q.Follow)
}

// streamTaskLogs merges the logs of tasks, wherever they run. With watch it picks up tasks that start later. Nodes that cannot be asked are
// named at the end, after all that could be read.
func (h *handlers) streamTaskLogs(w http.ResponseWriter, r *http.Request, q logQuery, tty bool, list func(context.Context) ([]tasklogs.Task, error), watch bool) error {
	tasks, err := list(r.Context())
	if err != nil {
		return err
	}
	lw, f, err := beginLogs(w, r, q, tty)
	if err != nil {
		return err
	}
	defer f.close()
	m := tasklogs.New(r.Context(), tasklogs.Config{
		Stdout: q.Stdout, Stderr: q.Stderr, Follow: q.Follow, Since: q.Since, Until: q.Until, Tail: q.Tail, Agent: h.Swarm.Agent, Writer: lw.taskWriter,
	})
	if q.Follow {
		m.Follow(tasks)
	} else {
		m.InOrder(tasks)
	}
	for watch {
		select {
		case <-m.Done():
			watch = false
		case <-time.After(logsRelist):
			if tasks, err := list(r.Context()); err == nil { // a manager that is away comes back
				m.Follow(tasks)
			}
		}
	}
	if errs := m.Wait(); len(errs) > 0 {
		_, _ = io.WriteString(lw.sys, "warning: incomplete log stream. some logs could not be retrieved for the following reasons: "+strings.Join(errs, "; ")+"\n")
	}
	return nil
}
