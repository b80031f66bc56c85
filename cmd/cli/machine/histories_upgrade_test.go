package machine

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"skein/cmd/cli/output"
	"skein/cmd/cli/remote"
	"skein/cmd/cli/upgrade"
	"skein/cmd/cli/upgrade/manifest"
	"skein/manager/api/memberset"
)

// emptyRelease returns a release whose binary has no bytes.
func emptyRelease(t *testing.T) upgrade.Release {
	const description = `{"Version": "1.0.0", "FeatureLevel": 1, "Files": [{"Name": "skein", "Arch": "amd64", "Format": "binary", "SHA256": "%x"}]}`
	dir := t.TempDir()
	for name, content := range map[string][]byte{"skein": nil, manifest.Name: fmt.Appendf(nil, description, sha256.Sum256(nil))} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	release, err := upgrade.OpenRelease(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	return *release
}

func (h *history) upgrade() *simCommand {
	h.release.Version = h.newID("1.1.0")
	c := &simCommand{name: "upgrade", arguments: h.release.Version}
	for _, n := range h.ours.nodes {
		c.targets = append(c.targets, n.server)
	}
	c.verb = func() verb {
		options := &upgrade.Upgrade{Release: &h.release, Timeout: time.Minute, List: &output.Options{}, Out: h.simWorld, Err: h.simWorld}
		return &upgradeVerb{Upgrade: options, outside: h.simWorld}
	}
	c.possible = func() bool { return h.isWhole(nil) }
	c.done = func() bool { return every(c.targets, func(s *server) bool { return s.version == h.release.Version }) }
	return c
}

func (*simWorld) levels(context.Context, *host) (upgrade.Levels, error) {
	return upgrade.Levels{Level: 1}, nil
}

func (*simWorld) memberSets(context.Context, *host) ([]memberset.Set, error) { return nil, nil }

func (w *simWorld) target(login remote.Machine) upgrade.Target { return simTarget{simLink{w, login}} }

type simTarget struct{ simLink }

func (t simTarget) Format(ctx context.Context) (string, error) {
	return answer(ctx, t.simLink, func(*server) (string, error) { return "binary", nil })
}

func (t simTarget) Install(ctx context.Context, file upgrade.Package) error {
	return t.change(ctx, "upgrade", func(s *server) error {
		s.version = file.Version
		s.running = true
		s.servesAt = time.Now().Add(2 * time.Second)
		return nil
	})
}
