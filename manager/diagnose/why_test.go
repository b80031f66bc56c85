package diagnose

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/logfollow"
	"skein/manager/api/placeholder"
	"skein/manager/api/project"
	"skein/manager/api/specfields"
)

// whyAfterACrash returns all that Why says about web once its task has crashed.
func (w *world) whyAfterACrash(t *testing.T) string {
	t.Helper()
	w.tasks = nil
	w.crash(time.Second)
	answer, err := Why(t.Context(), w.get, nil, "web")
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(answer)
}

func TestARollbackIsAdvisedOnlyWhereItHelps(t *testing.T) {
	for name, c := range map[string]struct {
		hook, changedLabel string
		note               string
		change, rollback   bool
	}{
		"an update":       {changedLabel: "version", change: true, rollback: true},
		"a hook":          {hook: "before", changedLabel: "version", change: true},
		"a backup policy": {changedLabel: "skein.backup.pg.to"},
		"a rollback":      {changedLabel: "version", note: "rollback of deploy shop.5"},
		"a first version": {changedLabel: placeholder.Label},
	} {
		changes := specfields.History(fmt.Appendf(nil, `{"Labels":{"a":"b",%q:"true"}}`, c.changedLabel), []byte(`{"Labels":{"a":"b"}}`), nil)
		w := newWorld()
		w.web.Spec.Labels = map[string]string{stackLabel: "shop", project.LabelHook: c.hook}
		w.paths["/skein/services/web/revisions"] = []endpoint.Revision{{Number: 2, CreatedAt: time.Now(), Note: c.note, Changes: changes}}
		got := w.whyAfterACrash(t)
		if strings.Contains(got, "last-change") != c.change || strings.Contains(got, "skein rollback shop") != c.rollback {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestANameWinsOverTheStartOfAnID(t *testing.T) {
	for _, c := range []struct{ stack, asked, want string }{
		{"t", "t", "stack"},
		{"w", "w", "stack"},
		{"i", "i", "stack"},
		{"t", "task/t", "task"},
		{"shop", "t", "task"},
		{"web", "web", "service"},
		{"a", "a", "node"},
	} {
		w := newWorld()
		w.paths["/tasks/t"] = w.tasks[0]
		w.paths["/services/w"] = w.web
		w.paths["/nodes/i"] = w.nodes[0]
		w.paths[endpoint.ListApps.Path] = []health.App{{Stack: c.stack, Services: []health.Service{{ID: "web", Name: "web"}}}}
		if answer, err := Why(t.Context(), w.get, nil, c.asked); err != nil || answer.Kind != c.want {
			t.Errorf("%+v: got %q, %v", c, answer.Kind, err)
		}
	}
}

func TestWhyRepeatsTheHealthOfStatus(t *testing.T) {
	for name, c := range map[string]struct {
		health.Reason
		hookFailed, problem bool
	}{
		"all is well":       {Reason: health.Reason{State: health.Healthy}},
		"a hook has failed": {Reason: health.Reason{State: health.Healthy}, hookFailed: true, problem: true},
		"requests fail":     {Reason: health.Reason{State: health.Degraded, Code: health.Requests}, problem: true},
		"it is starting":    {Reason: health.Reason{State: health.Down, Code: health.Starting}},
	} {
		w := newWorld()
		judged := health.Service{ID: "web", Name: "web", State: c.State}
		if c.Code != "" {
			judged.Reasons = []health.Reason{c.Reason}
		}
		if c.hookFailed {
			w.web.Spec.Labels = map[string]string{project.LabelHook: "before"}
			w.tasks = nil
			w.crash(time.Second)
		}
		w.paths[endpoint.ListApps.Path] = []health.App{{Stack: "shop", State: c.State, Services: []health.Service{judged}}}
		answer, err := Why(t.Context(), w.get, nil, "shop")
		explained := c.Code == "" || hasCheck(answer.Findings, string(c.Code))
		if err != nil || !strings.HasPrefix(answer.State, string(c.State)) || !explained || checkup.HasProblem(answer.Findings) != c.problem {
			t.Errorf("%s: %+v, %v", name, answer, err)
		}
	}
}

func TestWhyHasTheManagerHideValuesInLogs(t *testing.T) {
	w := newWorld()
	w.web.Spec.TaskTemplate.ContainerSpec.TTY = true // Its log is plain text.
	w.tasks = nil
	w.crash(time.Second)

	w.paths["/tasks/t0/logs"] = "giving up on yellowtulip\n"
	manager := func(ctx context.Context, path string) (io.ReadCloser, error) {
		if strings.HasPrefix(path, "/tasks/t0/logs?") && strings.Contains(path, logfollow.HideQuery+"=1") {
			return io.NopCloser(strings.NewReader("giving up on <hidden>\n")), nil
		}
		return w.get(ctx, path)
	}

	answer, err := Why(t.Context(), manager, nil, "web")

	if got := fmt.Sprint(answer); err != nil || !strings.Contains(got, "giving up") || strings.Contains(got, "yellowtulip") {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestWhyCallsAStoppedStackStopped(t *testing.T) {
	w := newWorld()
	web := health.Service{ID: "web", Name: "web", State: health.Healthy, Stopped: true}
	w.paths[endpoint.ListApps.Path] = []health.App{{Stack: "shop", State: health.Healthy, Stopped: &project.Stop{}, Services: []health.Service{web}}}

	answer, err := Why(t.Context(), w.get, nil, "shop")
	if err != nil || answer.State != "stopped" || checkup.HasProblem(answer.Findings) {
		t.Errorf("got %+v, %v", answer, err)
	}
}
