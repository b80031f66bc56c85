package apps

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/containerd/errdefs"

	"skein/cmd/cli/daemon/daemontest"
	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// recording has the responses of managers of 0.12.0, with five apps and one dead machine of three.
type recording struct {
	Apps       []health.App       `json:"/skein/apps"`
	Conditions []health.Condition `json:"/skein/conditions"`
	byPath     map[string]any
}

func readRecording(t *testing.T) *recording {
	content, err := os.ReadFile("testdata/dead-machine.json")
	if err != nil {
		t.Fatal(err)
	}

	r := &recording{}
	for _, into := range []any{r, &r.byPath} {
		if err := json.Unmarshal(content, into); err != nil {
			t.Fatal(err)
		}
	}
	r.byPath[endpoint.ListApps.Path] = &r.Apps
	r.byPath[endpoint.ListConditions.Path] = &r.Conditions
	return r
}

func (r *recording) status(t *testing.T, args []string) (screen, stdout string) {
	cmd := StatusCommand(daemontest.Client(t, func(req *http.Request) (any, error) {
		if response, ok := r.byPath[req.URL.Path]; ok {
			return response, nil
		}
		return nil, errdefs.ErrNotFound
	}))

	var both, out strings.Builder
	cmd.SetOut(io.MultiWriter(&both, &out))
	cmd.SetErr(&both)
	cmd.SetArgs(append([]string{}, args...))
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return both.String(), out.String()
}

func TestStatusWithDeadMachine(t *testing.T) {
	terminalWidth = func(io.Writer) int { return 80 }
	t.Cleanup(func() { terminalWidth = output.Width })

	const down = "warning: node n3 is down"
	crash := func(cause string) func(*recording) {
		return func(r *recording) {
			r.Apps[0].Services[1].Reasons = []health.Reason{{Code: health.CrashLoop, Text: "exit code 3", Log: "KeyError", Cause: cause}}
		}
	}

	for _, c := range []struct {
		name      string
		args      []string
		change    func(*recording)
		first     string
		once      []string
		mayBeLong bool
	}{
		{name: "as recorded", first: down, once: []string{
			"n3", "apps: kanboard, radicale, roundcube, shop, wiki", "copies on it: wiki_data", "Failing backups", "quorum", "skein why",
		}},
		{name: "an unrelated crash", change: crash(""), first: down, once: []string{"exit code 3", "KeyError", "why kanboard_web"}},
		{name: "a crash that is blamed on the database", change: crash("service kanboard_db"), first: down, once: []string{"crashes: KeyError"}},
		{name: "a long version", first: down, once: []string{"revision 12, rolled back"}, change: func(r *recording) {
			r.Apps[0].Deploy.Revision = 12
			r.Apps[0].Deploy.State = project.RolledBack
		}},
		{name: "a user who sees no nodes", first: down, once: []string{"n3"}, change: func(r *recording) {
			r.Conditions = slices.DeleteFunc(r.Conditions, func(c health.Condition) bool { return c.Stack == "" })
		}},
		{name: "data that no task waits for", first: down, mayBeLong: true, once: []string{"Data on it: /srv/site, unused, uploads\n"}, change: func(r *recording) {
			r.Conditions = slices.DeleteFunc(r.Conditions, func(c health.Condition) bool { return c.ObjectType == "volume" })
			away := volume.Copy{Node: "n3", State: volume.Away, Users: []string{"shop_web"}}
			elsewhere := volume.Copy{Node: "n2", State: volume.Away, Users: []string{"shop_web"}}
			r.byPath[endpoint.ListVolumes.Path] = []volume.Volume{
				{Name: "uploads", Copies: []volume.Copy{away}},
				{Name: "/srv/site", Copies: []volume.Copy{elsewhere, away}},
				{Name: "unused", Copies: []volume.Copy{{Node: "n3", State: volume.Away}}},
				{Name: "unwritten", Copies: []volume.Copy{{Node: "n3", State: volume.Away, Unwritten: true}}},
				{Name: "elsewhere", Copies: []volume.Copy{elsewhere}},
			}
		}},
		{name: "no list of volumes", first: down, mayBeLong: true, once: []string{"has its data (shop_data)"}, change: func(r *recording) {
			delete(r.byPath, endpoint.ListVolumes.Path)
		}},
		{name: "one app", args: []string{"kanboard"}, first: "Stack", once: []string{"n3", "kanboard_db, kanboard_web: node"}, change: func(r *recording) {
			r.Apps[0].Services[1].Reasons = r.Apps[0].Services[0].Reasons
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := readRecording(t)
			if c.change != nil {
				c.change(r)
			}

			screen, stdout := r.status(t, c.args)
			t.Log("\n" + screen)

			if !strings.HasPrefix(screen, c.first) {
				t.Errorf("want %q first", c.first)
			}
			if c.args == nil && !strings.HasPrefix(stdout, "APP ") {
				t.Error("standard output does not begin with the table")
			}
			if lines := strings.Count(screen, "\n"); lines > 30 && !c.mayBeLong {
				t.Errorf("%d lines, want at most 30", lines)
			}
			for line := range strings.SplitSeq(screen, "\n") {
				if utf8.RuneCountInString(line) > 80 {
					t.Errorf("too wide: %s", line)
				}
			}
			for _, text := range c.once {
				if strings.Count(screen, text) != 1 {
					t.Errorf("want %q once", text)
				}
			}
		})
	}
}

func TestFullDiskIsSaidOnce(t *testing.T) {
	effect := health.Reason{Code: health.BadDisk, Text: "cannot write", Cause: "node a"}
	conditions := []health.Condition{
		{Reason: health.Reason{Code: health.NodeUnfit, Text: "full"}, ObjectType: "node", Object: "a"},
		{Reason: effect, ObjectType: "service", Object: "shop_db", Stack: "shop"},
	}

	var out strings.Builder
	warnOfMachines(&out, newCauses(conditions, nil))
	if want := "warning: full\n  Affected apps: shop\n\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}

	if newCauses(conditions[1:], nil).nodeBehindReason("shop_db", effect) != "" {
		t.Error("a user who does not see the node's condition loses the service's too")
	}
}
