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
	"skein/manager/api/logfollow"
)

func taskDetails(t tasklogs.Task) string {
	return detailsOf(map[string]string{
		"com.docker.swarm.node.id": t.NodeID, "com.docker.swarm.service.id": t.ServiceID, "com.docker.swarm.task.id": t.ID,
	})
}

// taskNotice writes a message as a line of the task's stderr. Docker's client would end at a system error, or at a line without a task.
func (l *logWriter) taskNotice(t tasklogs.Task, text string) error {
	return l.line(time.Now(), true, taskDetails(t)+","+logfollow.NoticeDetail, []byte("skein: "+text+"\n"))
}

// taskWriter returns the function that writes the lines of one task.
func (l *logWriter) taskWriter(t tasklogs.Task) func(*api.LogChunk) error {
	details := taskDetails(t)
	return func(c *api.LogChunk) error {
		line := c.GetLine()
		if l.hide != nil {
			line = []byte(l.hide(string(line)))
		}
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
	t, err := getLogTask(r.Context(), ctl, ref)
	if err != nil {
		return err
	}
	list := func(ctx context.Context) ([]tasklogs.Task, error) {
		current, err := getLogTask(ctx, ctl, t.ID)
		return []tasklogs.Task{current}, err
	}
	return h.streamTaskLogs(w, r, q, t.ServiceID, t.TTY(), tasklogs.Subject{Tasks: []tasklogs.Task{t}, List: list, IsTask: true})
}

func getLogTask(ctx context.Context, ctl api.ControlClient, ref string) (tasklogs.Task, error) {
	var t tasklogs.Task
	obj, err := ctl.GetTask(ctx, &api.GetRequest{Ref: ref})
	if err != nil {
		return t, err
	}
	err = decodeObject(obj.GetJson(), &t, "task "+ref)
	return t, err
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
	tasks, err := list(r.Context())
	if err != nil {
		return err
	}
	return h.streamTaskLogs(w, r, q, svc.ID, cs != nil && cs.TTY, tasklogs.Subject{Tasks: tasks, List: list})
}

// logHider returns nil unless the request asks for values and secrets to be hidden.
func (h *handlers) logHider(r *http.Request, serviceID string) (func(line string) string, error) {
	if h.LogHider == nil || !r.URL.Query().Has(logfollow.HideQuery) {
		return nil, nil
	}
	return h.LogHider(serviceID)
}

// streamTaskLogs merges the logs of tasks, wherever they run. A stream that ends names at its end what could not be read.
func (h *handlers) streamTaskLogs(w http.ResponseWriter, r *http.Request, q logQuery, serviceID string, tty bool, subject tasklogs.Subject) error {
	hide, err := h.logHider(r, serviceID)
	if err != nil {
		return err
	}

	lw, f, err := beginLogs(w, r, q, tty)
	if err != nil {
		return err
	}
	defer f.close()
	lw.hide = hide

	cfg := tasklogs.Config{
		Stdout: q.Stdout, Stderr: q.Stderr, Since: q.Since, Until: q.Until, Tail: q.Tail,
		Agent: h.Swarm.Agent, Writer: lw.taskWriter, Notice: lw.taskNotice,
	}
	var errs []string
	if q.Follow {
		errs = tasklogs.Follow(r.Context(), cfg, subject)
	} else {
		m := tasklogs.New(r.Context(), cfg)
		m.InOrder(subject.Tasks)
		errs = m.Wait()
	}

	if len(errs) > 0 {
		_, _ = io.WriteString(lw.sys, "warning: incomplete log stream. some logs could not be retrieved for the following reasons: "+strings.Join(errs, "; ")+"\n")
	}
	return nil
}
