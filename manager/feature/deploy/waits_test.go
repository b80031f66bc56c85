package deploy

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/drive"
)

func TestAdviceOnAPortWaitsForTheTimeout(t *testing.T) {
	inCluster(t, func(c *cluster) {
		slow := shop(app("web", "portless"))
		slow.Options.Timeout = time.Minute
		id := c.apply(slow).ID

		time.Sleep(30 * time.Second) // virtual
		d := ask[project.Deploy](c, "GET /skein/deploys/{id}", id, nil)
		if got := d.Services[0].Detail; got != "waiting for port 5232" {
			c.Errorf("during the start: %q", got)
		}

		time.Sleep(time.Minute)
		d = ask[project.Deploy](c, "GET /skein/deploys/{id}", id, nil)
		if d.Cause == nil || !strings.Contains(d.Cause.Message, "have the server listen") {
			c.Errorf("after the timeout: %+v", d.Cause)
		}
	})
}

func TestATimeoutSaysWhatTheNodeWaitsFor(t *testing.T) {
	inCluster(t, func(c *cluster) {
		const activity = "waiting for port 8000 (the task listens on 80)"
		c.mu.Lock()
		c.activity = activity
		c.mu.Unlock()

		slow := shop(app("web", "hang"))
		slow.Options.Timeout = time.Minute
		id := c.apply(slow).ID

		time.Sleep(2 * time.Minute) // virtual
		d := ask[project.Deploy](c, "GET /skein/deploys/{id}", id, nil)
		if d.Cause == nil || !strings.HasSuffix(d.Cause.Message, "tasks ready: "+activity) {
			c.Errorf("after the timeout: %+v", d.Cause)
		}
	})
}

func TestLongestActivity(t *testing.T) {
	preparing := func(since int64, message string) *api.TaskReport {
		return &api.TaskReport{State: uint32(api.TaskPreparing), Time: since, Message: message}
	}

	for _, tt := range []struct {
		name    string
		reports []*api.TaskReport
		want    string
	}{
		{name: "no report yet", reports: []*api.TaskReport{nil}},
		{name: "only the name of the state", reports: []*api.TaskReport{preparing(1, "preparing")}},
		{name: "several", reports: []*api.TaskReport{preparing(3, "later"), preparing(2, "first"), preparing(1, "preparing")}, want: "first"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := drive.LongestActivity(tt.reports); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
