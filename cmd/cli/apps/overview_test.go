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

// useTerminal has status see a terminal without colours, or a pipe if the width is 0.
func useTerminal(t *testing.T, width int) {
	t.Setenv("NO_COLOR", "1")
	terminalWidth = func(io.Writer) int { return width }
	t.Cleanup(func() { terminalWidth = output.Width })
}

func TestStatusWithDeadMachine(t *testing.T) {
	useTerminal(t, 80)

	crash := func(cause string) func(*recording) {
		return func(r *recording) {
			r.Apps[0].Services[1].Reasons = []health.Reason{{Code: health.CrashLoop, Text: "exit code 3", Log: "KeyError", Cause: cause}}
		}
	}

	for _, c := range []struct {
		name      string
		args      []string
		change    func(*recording)
		once      []string
		mayBeLong bool
	}{
		{name: "as recorded", once: []string{
			"n3", "apps: kanboard, radicale, roundcube, shop, wiki", "copies on it: wiki_data", "Failing backups", "quorum", "skein why",
		}},
		{name: "an unrelated crash", change: crash(""), once: []string{"exit code 3", "KeyError", "why kanboard_web"}},
		{name: "a crash that is blamed on the database", change: crash("service kanboard_db"), once: []string{"crashes: KeyError"}},
		{name: "a long log line", once: []string{"the-end"}, change: func(r *recording) {
			crash("service kanboard_db")(r)
			r.Apps[0].Services[1].Reasons[0].Log = strings.Repeat("word ", 40) + "the-end"
		}},
		{name: "a user who sees no nodes", once: []string{"n3"}, change: func(r *recording) {
			r.Conditions = slices.DeleteFunc(r.Conditions, func(c health.Condition) bool { return c.Stack == "" })
		}},
		{name: "data that no task waits for", mayBeLong: true, once: []string{"Data on it: /srv/site, unused, uploads\n"}, change: func(r *recording) {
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
		{name: "no list of volumes", mayBeLong: true, once: []string{"has its data (shop_data)"}, change: func(r *recording) {
			delete(r.byPath, endpoint.ListVolumes.Path)
		}},
		{name: "one app", args: []string{"kanboard"}, once: []string{"n3", "kanboard_db, kanboard_web: node"}, change: func(r *recording) {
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

func TestOrderOfTableAndMachines(t *testing.T) {
	for _, c := range []struct {
		name       string
		width      int
		tableFirst bool
		hasTotals  bool
	}{
		{name: "a terminal", width: 80, tableFirst: true, hasTotals: true},
		{name: "a pipe"},
	} {
		t.Run(c.name, func(t *testing.T) {
			useTerminal(t, c.width)
			screen, stdout := readRecording(t).status(t, nil)
			t.Log("\n" + screen)

			if !strings.Contains(screen, "n3") || strings.Contains(stdout, "n3") {
				t.Error("want the dead machine on standard error only")
			}
			if tableFirst := strings.Index(screen, "HEALTH") < strings.Index(screen, "n3"); tableFirst != c.tableFirst {
				t.Errorf("the table comes first: %v", tableFirst)
			}
			if hasTotals := strings.Contains(screen, "5 of 5 apps"); hasTotals != c.hasTotals {
				t.Errorf("has the totals: %v", hasTotals)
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
