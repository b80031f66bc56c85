package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/upgrade/manifest"
	"skein/manager/api/memberset"
)

// TestRollout has the managers a (which leads), b and c, and the worker d.
func TestRollout(t *testing.T) {
	cDown := func(s *state) { s.nodes[2].Problem = "down" }
	memberMissing := func(s *state) {
		s.sets = []memberset.Set{{Members: []memberset.Member{
			{Name: "db.1", NodeID: "b", State: memberset.Missing},
			{Name: "db.2", NodeID: "d", State: memberset.Healthy},
		}}}
	}
	for _, c := range []struct {
		name        string
		selection   selection
		before      func(*state)
		later       func(*state) // five seconds after the first install
		install     error
		want, cause string
	}{
		{name: "leader last of the managers", want: "bcad"},
		{name: "goes on", before: func(s *state) { s.nodes[1].Version = "2" }, want: "cad"},
		{name: "leader changes", later: func(s *state) { s.nodes[0].Leader, s.nodes[2].Leader = false, true }, want: "bacd"},
		{name: "one manager", before: func(s *state) { s.nodes = s.nodes[:1] }, want: "a"},
		{name: "node down", before: cDown, cause: "node c is down"},
		{name: "no manager to spare", before: cDown, selection: selection{skip: []string{"c"}}, cause: "lose the quorum"},
		{name: "repair", before: func(s *state) { cDown(s); s.nodes[2].Version = "2" }, selection: selection{only: []string{"b", "c"}}, want: "cb"},
		{name: "worker left out", before: func(s *state) { s.nodes[3].Problem = "down" }, selection: selection{skip: []string{"d"}}, want: "bca"},
		{name: "member missing", before: memberMissing, want: "bca", cause: "db.1"},
		{name: "member missing, forced", before: memberMissing, selection: selection{force: true}, want: "bcad"},
		{name: "laptop is ahead", selection: selection{forwardOnly: true}, want: "bcad"},
		{name: "laptop is behind", before: func(s *state) { s.nodes[3].Version = "10" }, selection: selection{forwardOnly: true}, cause: "older 2"},
		{name: "former release is named", before: func(s *state) { s.nodes[3].Version = "10" }, want: "bcad"},
		{name: "unknown name", selection: selection{skip: []string{"x"}}, cause: `no node "x"`},
		{name: "level has risen", before: func(s *state) { s.level = 7 }, cause: "feature level 7"},
		{name: "other architecture", before: func(s *state) { s.nodes[3].Arch = "arm64" }, cause: `for "arm64"`},
		{name: "install fails", install: errors.New("disk full"), want: "b", cause: "disk full"},
		{name: "crash after the start", later: func(s *state) { s.nodes[1].Problem = "down" }, want: "b", cause: "node b is down"},
		{name: "former version runs", later: func(s *state) { s.nodes[1].Version = "1" }, want: "b", cause: "version is 1"},
		{name: "tasks lost", later: func(s *state) { s.services["web"] = swarm.ServiceStatus{RunningTasks: 2, DesiredTasks: 4} }, want: "b", cause: "web runs 2 of 3"},
		{name: "scaled down", later: func(s *state) { s.services["web"] = swarm.ServiceStatus{RunningTasks: 1, DesiredTasks: 1} }, want: "bcad"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := state{level: 6, services: map[string]swarm.ServiceStatus{"web": {RunningTasks: 3, DesiredTasks: 4}}}
				for i, name := range []string{"a", "b", "c", "d"} {
					s.nodes = append(s.nodes, node{ID: name, Name: name, Arch: "amd64", Version: "1", Manager: i < 3, Leader: i == 0})
				}
				if c.before != nil {
					c.before(&s)
				}
				got, start, back := "", time.Now(), time.Now()
				r := rollout{release: &Release{Manifest: manifest.Manifest{Version: "2", FeatureLevel: 6, Files: []manifest.File{{Name: "skein", Arch: "amd64", Format: "binary"}}}},
					selection: c.selection, timeout: time.Minute, monitor: 10 * time.Second, out: io.Discard}
				r.install = func(_ context.Context, n node) error {
					got, back = got+n.Name, time.Now().Add(2*time.Second)
					at := &s.nodes[n.ID[0]-'a']
					at.Version, at.Problem = "2", ""
					return c.install
				}
				r.read = func() (state, error) {
					if time.Now().Before(back) {
						return state{}, errors.New("the daemon restarts")
					}
					if c.later != nil && time.Since(start) >= 5*time.Second {
						c.later(&s)
					}
					return state{level: s.level, sets: s.sets, nodes: slices.Clone(s.nodes), services: maps.Clone(s.services)}, nil
				}
				_, err := r.run(t.Context())
				if got != c.want || (err == nil) != (c.cause == "") || !strings.Contains(fmt.Sprint(err), c.cause) {
					t.Errorf("installed on %q with %v, want %q with %q", got, err, c.want, c.cause)
				}
			})
		})
	}
}

// willingCluster lets every node restart.
type willingCluster struct{ Cluster }

func (willingCluster) BeforeRestart(context.Context, string) error { return nil }

func TestInstallByCommand(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "skein"), []byte("program"), 0o600); err != nil {
		t.Fatal(err)
	}
	sum, err := manifest.Checksum(filepath.Join(dir, "skein"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, address, sum, want string }{
		{"a", "127.0.0.1", sum, `exit status 3: a \x1bprogram`},
		{"a;b", "127.0.0.1", sum, "not a host name"},
		{"a", "-v", sum, "not an IP address"},
		{"a", "127.0.0.1", "00", "wrong checksum"},
	} {
		u := Upgrade{exec: `printf '%s \033' "$NODE_NAME"; cat "$RELEASE_BINARY"; exit 3`, Timeout: time.Minute,
			Release: &Release{dir: dir, Manifest: manifest.Manifest{Files: []manifest.File{{Name: "skein", Arch: "amd64", Format: "binary", SHA256: c.sum}}}}}
		if err := u.install(t.Context(), willingCluster{}, node{Name: c.name, Address: c.address, Arch: "amd64"}); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// As text, 0.10.0 sorts before 0.9.0.
func TestDevelopmentBuildsSortBetweenReleases(t *testing.T) {
	ascending := []string{"0.1.0-dev", "0.9.0", "0.10.0-dev.20300102030405", "0.10.0-dev.20300102030406", "0.10.0"}
	for i, running := range ascending {
		for j, offered := range ascending {
			cluster := state{nodes: []node{{ID: "a", Name: "a", Arch: "amd64", Version: running}}}
			release := &Release{Manifest: manifest.Manifest{Version: offered, Files: []manifest.File{{Name: "skein", Arch: "amd64", Format: "binary"}}}}
			_, err := plan(cluster, release, selection{forwardOnly: true})
			if isDowngrade := j < i; (err != nil) != isDowngrade {
				t.Errorf("from %s to %s: got %v, want only a downgrade refused", running, offered, err)
			}
		}
	}
}
