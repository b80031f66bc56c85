package apps

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/api/route"
)

// fleet has 25 apps, named app-00 to app-24, on two nodes. The last app is down, and the one before it is degraded.
type fleet struct {
	recording
	specs []swarm.Service
}

func newFleet() *fleet {
	f := &fleet{}
	for i := range 25 {
		name := fmt.Sprintf("app-%02d", i)
		web := health.Service{ID: name, Name: name + "_web", State: health.Healthy, Running: 2, Wanted: 2}
		deploy := health.Deploy{Revision: 3, State: project.Succeeded, Started: time.Now().Add(-5 * time.Hour)}
		f.Apps = append(f.Apps, health.App{Name: name, Stack: name, State: health.Healthy, Deploy: deploy, Services: []health.Service{web}})

		spec := swarm.Service{ID: name}
		spec.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: "web:1"}
		f.specs = append(f.specs, spec)
		f.setHost(i, name+".example.com")
	}

	for i, state := range map[int]health.State{23: health.Degraded, 24: health.Down} {
		f.Apps[i].State = state
		f.Apps[i].Services[0].Reasons = []health.Reason{{Code: health.CrashLoop, Text: "the-cause"}}
	}

	nodes := []swarm.Node{{Status: swarm.NodeStatus{State: swarm.NodeStateReady}}, {Status: swarm.NodeStatus{State: swarm.NodeStateUnknown}}}
	f.byPath = map[string]any{endpoint.ListApps.Path: f.Apps, endpoint.ListConditions.Path: nil, "/services": f.specs, "/nodes": nodes}
	return f
}

func (f *fleet) setHost(app int, host string) {
	f.specs[app].Spec.Labels = map[string]string{route.Label: host + ":80"}
}

func TestManyAppsOnATerminal(t *testing.T) {
	longHost := strings.Repeat("subdomain.", 6) + "example.com"
	const allColumns = "APP HEALTH TASKS ADDRESS VERSION LAST DEPLOY LAST BACKUP"

	for _, c := range []struct {
		name      string
		width     int
		change    func(*fleet)
		header    string
		addresses int
	}{
		{name: "80 columns", width: 80, header: "APP HEALTH TASKS ADDRESS VERSION LAST BACKUP", addresses: 25},
		{name: "120 columns", width: 120, header: allColumns, addresses: 25},
		{name: "only room for addresses", width: 45, header: "APP HEALTH ADDRESS", addresses: 25},
		{name: "no room for addresses", width: 25, header: "APP HEALTH"},
		{name: "one long address", width: 80, header: "APP HEALTH TASKS ADDRESS VERSION LAST BACKUP", addresses: 24, change: func(f *fleet) {
			f.setHost(3, longHost)
		}},
		{name: "a long address and a rollback", width: 80, header: "APP HEALTH TASKS ADDRESS", addresses: 24, change: func(f *fleet) {
			f.setHost(3, longHost)
			f.setHost(4, "a-longer-name.example.com")
			f.Apps[3].Deploy.State = project.RolledBack
		}},
		{name: "a long address on a wide terminal", width: 200, header: allColumns, addresses: 25, change: func(f *fleet) {
			f.setHost(3, longHost)
		}},
		{name: "one long image", width: 120, header: allColumns, addresses: 25, change: func(f *fleet) {
			f.Apps[3].Deploy = health.Deploy{}
			f.specs[3].Spec.TaskTemplate.ContainerSpec.Image = strings.Repeat("registry/", 12) + "web:1"
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			useTerminal(t, c.width)
			f := newFleet()
			if c.change != nil {
				c.change(f)
			}

			screen, _ := f.status(t, nil)
			t.Log("\n" + screen)
			lines := strings.Split(screen, "\n")

			if header := strings.Join(strings.Fields(lines[0]), " "); header != c.header {
				t.Errorf("got the columns %q, want %q", header, c.header)
			}
			if tables := strings.Count(screen, "APP "); tables != 1 {
				t.Errorf("%d tables", tables)
			}
			if whole := strings.Count(screen, ".example.com"); whole != c.addresses || strings.Count(screen, "http://") != whole {
				t.Errorf("%d whole addresses, want %d and no cut one", whole, c.addresses)
			}

			firstCause := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, "the-cause") })
			if firstCause < 0 || firstCause > 30 && c.width >= 80 {
				t.Errorf("%d lines before the causes, want at most 30", firstCause)
			}
			for _, line := range lines {
				if utf8.RuneCountInString(line) > c.width {
					t.Errorf("too wide: %s", line)
				}
			}
		})
	}
}

func TestBrokenAppsStandOut(t *testing.T) {
	useTerminal(t, 80)
	t.Setenv("NO_COLOR", "")
	t.Setenv("TERM", "xterm")

	screen, _ := newFleet().status(t, nil)
	rows := strings.Split(screen, "\n")[1:]
	for i, want := range []string{"app-24   " + string(output.Red) + "down", "app-23   " + string(output.Yellow) + "degraded", "app-00   healthy", "app-01"} {
		if !strings.HasPrefix(rows[i], want) {
			t.Errorf("row %d is %q, want it to begin with %q", i, rows[i], want)
		}
	}
}

func TestRollbackIsSaidOnceAtEveryWidth(t *testing.T) {
	for _, width := range []int{0, 60, 80, 200} {
		useTerminal(t, width)
		f := newFleet()
		f.Apps[3].Deploy.State = project.RolledBack

		if screen, _ := f.status(t, nil); strings.Count(screen, string(project.RolledBack)) != 1 {
			t.Errorf("at a width of %d:\n%s", width, screen)
		}
	}
}

func TestPipeKeepsItsTables(t *testing.T) {
	useTerminal(t, 0)
	t.Setenv("NO_COLOR", "")
	f := newFleet()
	f.setHost(3, strings.Repeat("subdomain.", 6)+"example.com")

	_, stdout := f.status(t, nil)
	firstRow := strings.Split(stdout, "\n")[1]
	if strings.Count(stdout, "APP ") != 2 || strings.Count(stdout, ".example.com") != 25 || !strings.HasPrefix(firstRow, "app-00") || strings.Contains(stdout, "\x1b") {
		t.Errorf("want two plain tables in the order of names, with all addresses, got:\n%s", stdout)
	}
}

func TestLastLineCountsAppsAndNodes(t *testing.T) {
	useTerminal(t, 80)
	setStates := func(states ...health.State) func(*fleet) {
		return func(f *fleet) {
			f.Apps[23].State = states[0]
			f.Apps[24].State = states[1]
		}
	}

	for _, c := range []struct {
		name   string
		args   []string
		change func(*fleet)
		want   string
	}{
		{name: "degraded and down", want: "1 of 25 apps degraded, 1 down; 1 of 2 nodes ready"},
		{name: "a filter", args: []string{"--filter", "health=down"}, want: "1 of 25 apps degraded, 1 down; 1 of 2 nodes ready"},
		{name: "degraded", change: setStates(health.Degraded, health.Degraded), want: "2 of 25 apps degraded; 1 of 2 nodes ready"},
		{name: "down", change: setStates(health.Healthy, health.Down), want: "1 of 25 apps down; 1 of 2 nodes ready"},
		{name: "healthy", change: setStates(health.Healthy, health.Healthy), want: "25 of 25 apps healthy; 1 of 2 nodes ready"},
		{name: "stopped", want: "24 of 25 apps healthy, 1 stopped; 1 of 2 nodes ready", change: func(f *fleet) {
			setStates(health.Healthy, health.Healthy)(f)
			f.Apps[0].Stopped = &project.Stop{}
		}},
		{name: "no list of nodes", change: func(f *fleet) { delete(f.byPath, "/nodes") }, want: "1 of 25 apps degraded, 1 down"},
		{name: "one app", change: func(f *fleet) { f.byPath[endpoint.ListApps.Path] = f.Apps[:1] }, want: "1 of 1 app healthy; 1 of 2 nodes ready"},
		{name: "no app", change: func(f *fleet) { f.byPath[endpoint.ListApps.Path] = f.Apps[:0] }, want: "No apps; 1 of 2 nodes ready"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFleet()
			if c.change != nil {
				c.change(f)
			}

			if screen, _ := f.status(t, c.args); !strings.HasSuffix(screen, "\n"+c.want+"\n") {
				t.Errorf("want %q last in:\n%s", c.want, screen)
			}
		})
	}
}
