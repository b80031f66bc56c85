package chaos

import (
	"context"
	"embed"
	"os"
	"path/filepath"
	"strings"
	"text/template"

	"skein/cmd/dev"
	"skein/test/soak/chaos/rules"
)

// The objects of the stacks.
const (
	webService      = "shop_web"
	workerService   = "shop_worker"
	pinnedService   = "shop_pinned"
	databaseService = "shop_db"
	canaryService   = "blog_web"
	databaseVolume  = "shop_rows"
	secretName      = "token"
)

const workerReplicas = 2

//go:embed stacks
var stackTemplates embed.FS

// pinnedNode is the only node on which pinnedService may run.
func (run *rolloutRun) pinnedNode() *dev.Node { return run.Nodes[len(run.Nodes)-1] }

func (run *rolloutRun) hostname(node *dev.Node) string { return run.Name + "-" + node.Name }

// writeStack writes the Compose file of a service's stack, in which that service has the behavior. It returns the command that deploys it.
func (run *rolloutRun) writeStack(service string, behavior rules.Behavior, versions map[string]string) (args []string, err error) {
	stack, _, _ := strings.Cut(service, "_")
	file := stack + ".yaml"
	source, err := template.ParseFS(stackTemplates, "stacks/"+file)
	if err != nil {
		return nil, err
	}
	behaviors := map[string]rules.Behavior{}
	for name := range versions {
		behaviors[name] = rules.Good
	}
	behaviors[service] = behavior

	var text strings.Builder
	err = source.Execute(&text, map[string]any{
		"Image":      run.repo + "/app:1",
		"PinnedHost": run.hostname(run.pinnedNode()),
		"Version":    versions,
		"Behavior":   behaviors,
		"Protected":  !run.omitsProtection,
	})
	if err != nil {
		return nil, err
	}
	return []string{"deploy", "--yes", "-f", file, stack}, run.writeFile(file, text.String())
}

// writeFile writes into the directory in which commands run.
func (run *rolloutRun) writeFile(name, content string) error {
	return os.WriteFile(filepath.Join(run.dir, name), []byte(content), 0o600)
}

// installStacks sets up an empty cluster.
func installStacks(ctx context.Context, r *rolloutRound) error {
	backups := filepath.Join(r.dir, "backups")
	if err := os.Mkdir(backups, 0o700); err != nil {
		return err
	}
	if err := r.writeFile(secretName, "initial"); err != nil {
		return err
	}
	for _, command := range [][]string{
		{"secret", "create", secretName, secretName},
		{"swarm", "recovery-key", "recovery.key"},
		{"backup", "target", "set", "--recovery-key", "recovery.key", "--node", r.hostname(r.console), "nas", backups},
	} {
		if _, err := r.insist(ctx, command...); err != nil {
			return err
		}
	}
	return resetStacks(ctx, r)
}

// resetStacks brings the stacks from any state to a known one.
func resetStacks(ctx context.Context, r *rolloutRound) error {
	if err := rotateSecret(ctx, r); err != nil {
		return err
	}
	r.expectSecret()

	version := r.newName("v")
	r.expected[workerService] = rules.Expectation{Version: version, Replicas: workerReplicas}
	r.expected[canaryService] = rules.Expectation{Version: version, Replicas: 2}
	r.expectVersions(map[string]string{webService: version})
	for _, service := range []string{webService, canaryService} {
		args, err := r.writeStack(service, rules.Good, r.versions())
		if err != nil {
			return err
		}
		if _, err := r.insist(ctx, append(args, "--supersede")...); err != nil {
			return err
		}
	}
	return scaleWeb(ctx, r)
}
