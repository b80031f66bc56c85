package volumes

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
	"skein/runtime/backoff"
)

func TestCommandsWaitForTheServicesThatTheyRestart(t *testing.T) {
	const startTime = 10 * time.Second
	usedBy := func(name, service string) volume.Volume {
		return volume.Volume{Name: name, Folder: name[0] == '/', Copies: []volume.Copy{{Users: []string{service}}}}
	}
	volumes := []volume.Volume{
		usedBy("pg", "db"), usedBy("wal", "db"), usedBy("uploads", "web"), usedBy("bad", "crasher"), usedBy("first", "held"),
		usedBy("/app/data", "web"), usedBy("/app/data/media", "thumbs"), usedBy("/app/database", "db"),
		usedBy("big", "slow"), usedBy("shop_uploads", "shop_web"), usedBy("blog_uploads", "blog_web"),
		{Name: "shop_pg", Stack: "shop", Waiters: []string{"shop_db"}, Waiting: "volume shop_pg is lost"},
		{Name: "second", Waiters: []string{"held"}, Waiting: "volume second is lost"},
	}
	restored := func(names ...string) backup.Outcome { return backup.Outcome{Subjects: names} }

	tests := []struct {
		name, command string
		plans         []volume.Plan
		outcomes      []backup.Outcome
		adopted       volume.Outcome
		awaited       []string
		took          time.Duration
		warning       string
		fails         bool
		inError       string
	}{
		{name: "several volumes", command: "backup restore --all", outcomes: []backup.Outcome{restored("pg", "wal"), restored("uploads")},
			awaited: []string{"db", "web"}, took: startTime},
		{name: "one fails", command: "backup restore --all", outcomes: []backup.Outcome{{Subjects: []string{"pg"}, Failed: true}, restored("uploads")},
			awaited: []string{"web"}, took: startTime, fails: true},
		{name: "left as it is", command: "backup restore --all", outcomes: []backup.Outcome{restored("bad")},
			plans: []volume.Plan{{Volumes: []string{"bad"}, Skipped: "it is healthy"}}},
		{name: "into a new volume", command: "backup restore --as trial pg", outcomes: []backup.Outcome{restored("pg")}},
		{name: "a crash", command: "backup restore bad pg", outcomes: []backup.Outcome{restored("bad"), restored("pg")},
			awaited: []string{"crasher", "db"}, took: restartLimit, fails: true,
			inError: `the data is restored and stays in place, but service crasher keeps failing: it crashes: see "skein why crasher"`},
		{name: "a crash on an archive", command: "restore --replace bad -", adopted: volume.Outcome{Replaces: true},
			awaited: []string{"crasher"}, took: restartLimit, fails: true, inError: "crasher keeps failing"},
		{name: "a crash on an adopted copy", command: "adopt bad n1",
			awaited: []string{"crasher"}, took: restartLimit, fails: true, inError: "crasher keeps failing"},
		{name: "a slow start", command: "backup restore big", outcomes: []backup.Outcome{restored("big")},
			awaited: []string{"slow"}, took: restartLimit, warning: `service slow is not back: it is starting: see "skein why slow"`},
		{name: "a crash while its database awaits a volume", command: "backup restore shop_uploads", outcomes: []backup.Outcome{restored("shop_uploads")},
			awaited: []string{"shop_web"}, took: restartLimit, warning: "service shop_web is not back: it crashes"},
		{name: "a crash while another stack awaits a volume", command: "backup restore blog_uploads", outcomes: []backup.Outcome{restored("blog_uploads")},
			awaited: []string{"blog_web"}, took: restartLimit, fails: true, inError: "blog_web keeps failing"},
		{name: "a second restore is needed", command: "backup restore first", outcomes: []backup.Outcome{restored("first")},
			awaited: []string{"held"}, took: heldPoll, warning: "service held is not back: volume second is lost"},
		{name: "an archive", command: "restore --replace pg -", adopted: volume.Outcome{Replaces: true, Users: []string{"db"}},
			awaited: []string{"db"}, took: startTime},
		{name: "an archive that replaces nothing", command: "restore pg -"},
		{name: "switched together", command: "adopt pg n1", adopted: volume.Outcome{Users: []string{"db"}, Together: []string{"uploads"}},
			awaited: []string{"db", "web"}, took: startTime},
		{name: "a folder with one inside", command: "adopt /app/data n1", awaited: []string{"thumbs", "web"}, took: startTime},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				responses := map[string]any{
					"/info":                      system.Info{Swarm: swarm.Info{ControlAvailable: true}},
					volume.Path:                  volumes,
					volume.Path + "/place":       test.adopted,
					volume.Path + "/adopt":       test.adopted,
					endpoint.PlanRestore.Path:    test.plans,
					endpoint.RestoreBackups.Path: test.outcomes,
				}
				d := daemontest.Client(t, func(r *http.Request) (any, error) { return responses[r.URL.Path], nil })

				var mu sync.Mutex
				var awaited []string
				await := func(_ daemon.Client, cmd *cobra.Command, name string) error {
					mu.Lock()
					awaited = append(awaited, name)
					mu.Unlock()
					switch name {
					case "crasher", "held", "shop_web", "blog_web":
						<-cmd.Context().Done()
						return FailingError{"it crashes"}
					case "slow":
						<-cmd.Context().Done()
						return errors.New("it is starting")
					}
					return backoff.Sleep(cmd.Context(), startTime)
				}

				var stdout, stderr strings.Builder
				root := &cobra.Command{SilenceUsage: true}
				root.AddCommand(append(Commands(d, await)[1:], BackupsCommand(d, await))...) // The first is "volume backup".
				root.SetArgs(strings.Fields(test.command))
				root.SetIn(strings.NewReader("archive"))
				root.SetOut(&stdout)
				root.SetErr(&stderr)
				begun := time.Now()

				err := root.ExecuteContext(t.Context())

				slices.Sort(awaited)
				if took := time.Since(begun); !slices.Equal(awaited, test.awaited) || took != test.took || (err != nil) != test.fails {
					t.Errorf("waited %v for %v, and ended with %v; want %v for %v", took, awaited, err, test.took, test.awaited)
				}
				if !strings.Contains(fmt.Sprint(err), test.inError) {
					t.Errorf("got the error %v, want %q", err, test.inError)
				}
				wantWarnings := min(len(test.warning), 1)
				if strings.Count(fmt.Sprint(&stdout, &stderr), "warning:") != wantWarnings || !strings.Contains(stderr.String(), test.warning) {
					t.Errorf("want the warning %q, got:\n%s%s", test.warning, &stdout, &stderr)
				}
			})
		})
	}
}
