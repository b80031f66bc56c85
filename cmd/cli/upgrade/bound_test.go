package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/upgrade/manifest"
	"skein/manager/api"
	"skein/manager/api/endpoint"
)

func releaseOf(version string, level uint32) *Release {
	files := []manifest.File{{Name: "skein", Arch: "amd64", Format: "binary"}}
	return &Release{Manifest: manifest.Manifest{Version: version, FeatureLevel: level, Files: files}}
}

func TestRefuseSkip(t *testing.T) {
	const (
		finishOnly = `run "skein swarm upgrade --finish", and then this command again`

		throughOne = `upgrade to 0.16.0 first
1. Run "skein upgrade" with the directory or URL of 0.16.0.
2. Run "skein swarm upgrade --finish".
3. Run this command again`

		finishAndThroughOne = `upgrade to 0.16.0 first
1. Run "skein swarm upgrade --finish".
2. Run "skein upgrade" with the directory or URL of 0.16.0.
3. Run "skein swarm upgrade --finish".
4. Run this command again`

		throughTwo = `upgrade to 0.15.0 and then to 0.16.0 first
1. With the skein client of 0.15.0, run "skein upgrade" with that release's directory or URL.
2. Run "skein swarm upgrade --finish".
3. Run "skein upgrade" with the directory or URL of 0.16.0.
4. Run "skein swarm upgrade --finish".
5. Run this command again`
	)
	current, previous := releaseOf("1.0.0", api.FeatureLevel), releaseOf(api.PreviousRelease, api.MinLevel)
	ofPrevious := Levels{Level: api.MinLevel, Known: api.MinLevel}

	for _, c := range []struct {
		name    string
		release *Release
		levels  Levels
		advice  string
	}{
		{"the previous release", current, ofPrevious, ""},
		{"an upgrade that is finished", current, Levels{Level: api.FeatureLevel, Known: api.FeatureLevel}, ""},
		{"managers that know the level", current, Levels{Level: 13, Known: api.MinLevel}, finishOnly},
		{"0.14.0 or 0.15.0", current, Levels{Level: 13, Known: 13}, throughOne},
		{"an upgrade to 0.15.0 that is not finished", current, Levels{Level: 9, Known: 13}, finishAndThroughOne},
		{"0.13.0", current, Levels{Level: 12, Known: 12}, throughTwo},
		{"an upgrade to 0.12.0 that is not finished", current, Levels{Level: 9, Known: 11}, throughTwo},
		{"the first release", current, Levels{}, throughTwo},
		{"from 0.15.0 to 0.16.0", previous, Levels{Level: 13, Known: 13}, ""},
		{"from 0.13.0 to 0.16.0", previous, Levels{Level: 12, Known: 12}, "upgrade to 0.15.0 first\n1. With the skein client of 0.15.0"},
		{"a later release", releaseOf("2.0.0", api.FeatureLevel+2), ofPrevious, "to 0.17.0 and then to the release of feature level 16 first"},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := c.release.RefuseSkip(c.levels)
			if (err == nil) != (c.advice == "") || !strings.Contains(fmt.Sprint(err), c.advice) {
				t.Errorf("got %v, want the advice %q", err, c.advice)
			}
		})
	}
}

func TestLevelsNameTheirReleases(t *testing.T) {
	if got := releaseOfLevel(api.MinLevel); got != api.PreviousRelease {
		t.Errorf("level %d is called %s, want %s", api.MinLevel, got, api.PreviousRelease)
	}
}

func TestOldReleasesAreNotInstalled(t *testing.T) {
	for _, c := range []struct {
		name, version string
		isRefused     bool
	}{
		{"the previous release", api.PreviousRelease, false},
		{"the release before that", "0.15.0", true},
		{"lower, though later as text", "0.9.0", true},
		{"the first releases", "0.1.0-dev", true},
		{"a version of the user's own", "nightly", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			description := fmt.Appendf(nil, `{"Version": %q, "FeatureLevel": %d}`, c.version, api.MinLevel)
			if err := os.WriteFile(filepath.Join(dir, manifest.Name), description, 0o600); err != nil {
				t.Fatal(err)
			}

			_, err := OpenRelease(t.Context(), dir)
			if _, isTooOld := errors.AsType[tooOldError](err); isTooOld != c.isRefused || (err != nil) != c.isRefused {
				t.Errorf("got %v, want a refusal: %v", err, c.isRefused)
			}
		})
	}
}

// fixedCluster always tells the same.
type fixedCluster struct {
	Cluster
	snapshot Snapshot
}

func (c fixedCluster) Read(context.Context) (Snapshot, error) { return c.snapshot, nil }

// stateWithWorker has the manager a and the worker b, both of the previous release, and a worker c as described.
func stateWithWorker(t *testing.T, status swarm.NodeState, version string, level uint32) state {
	t.Helper()
	nodes := make([]swarm.Node, 3)
	for i, name := range []string{"a", "b", "c"} {
		nodes[i].ID = name
		nodes[i].Spec.Role = swarm.NodeRoleWorker
		nodes[i].Status.State = swarm.NodeStateReady
		nodes[i].Description.Hostname = name
		nodes[i].Description.Platform.Architecture = "x86_64"
		nodes[i].Description.Engine.EngineVersion = api.PreviousRelease
	}
	nodes[0].Spec.Role = swarm.NodeRoleManager
	nodes[0].ManagerStatus = &swarm.ManagerStatus{Leader: true, Reachability: swarm.ReachabilityReachable}
	nodes[2].Status.State = status
	nodes[2].Description.Engine.EngineVersion = version

	levels := Levels{Level: api.MinLevel, Nodes: []endpoint.NodeBuild{{NodeID: "a", Level: api.MinLevel}, {NodeID: "c", Level: level}}}
	s, err := readState(t.Context(), fixedCluster{snapshot: Snapshot{Nodes: nodes, Levels: levels}})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestPlanWithAnOldWorker(t *testing.T) {
	const ready, unknown, down = swarm.NodeStateReady, swarm.NodeStateUnknown, swarm.NodeStateDown
	current := releaseOf("1.0.0", api.FeatureLevel)
	for _, c := range []struct {
		name      string
		status    swarm.NodeState
		level     uint32
		selection selection
		// want is the order of the nodes, or a part of the refusal.
		want      string
		isLeftOut bool
	}{
		{name: "the previous release comes last", status: ready, level: api.MinLevel, want: "abc"},
		{name: "too old comes first", status: ready, level: api.MinLevel - 1, want: "cab"},
		{name: "held comes first", status: unknown, level: 9, want: "cab"},
		{name: "held and named", status: unknown, level: 9, selection: selection{only: []string{"c"}}, want: "c"},
		{name: "held and skipped", status: unknown, level: 9, selection: selection{skip: []string{"c"}}, want: "ab", isLeftOut: true},
		{name: "unknown for another cause", status: unknown, level: api.MinLevel, want: "node c is unknown"},
		{name: "too old and down", status: down, level: 9, want: "node c is down"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := stateWithWorker(t, c.status, "0.9.0", c.level)
			steps, err := plan(s, current, c.selection)
			if err != nil {
				if !strings.HasPrefix(err.Error(), c.want) {
					t.Errorf("got %v, want %q", err, c.want)
				}
				return
			}

			order := ""
			for _, n := range steps {
				order += n.Name
			}
			if order != c.want {
				t.Errorf("the order is %q, want %q", order, c.want)
			}
			if said := fmt.Sprint(warnings(s, current, steps)); strings.Contains(said, "Node c is too old") != c.isLeftOut {
				t.Errorf("the warnings are %s; want one for c: %v", said, c.isLeftOut)
			}
		})
	}
}

func TestHealthWithAHeldWorker(t *testing.T) {
	const previous = api.PreviousRelease
	served := stateWithWorker(t, swarm.NodeStateReady, "0.9.0", 9)
	held := stateWithWorker(t, swarm.NodeStateUnknown, "0.9.0", 9)
	for _, c := range []struct {
		name        string
		before, now state
		restarted   string
		isHealthy   bool
	}{
		{"a new manager holds it", served, held, "a", true},
		{"it stays held beside another's upgrade", held, held, "b", true},
		{"it goes down beside another's upgrade", held, stateWithWorker(t, swarm.NodeStateDown, "0.9.0", 9), "b", false},
		{"its own upgrade has had no effect", held, held, "c", false},
		{"it is upgraded, but not ready", held, stateWithWorker(t, swarm.NodeStateUnknown, previous, api.MinLevel), "c", false},
		{"it is upgraded and ready", held, stateWithWorker(t, swarm.NodeStateReady, previous, api.MinLevel), "c", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			if err := recovered(c.before, c.now, c.restarted, previous); (err == nil) != c.isHealthy {
				t.Errorf("got %v, want healthy: %v", err, c.isHealthy)
			}
		})
	}
}
