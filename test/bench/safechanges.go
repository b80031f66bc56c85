// This file has the cases of safe-deploys that depend on what tasks have written, on credentials, and on updates by hand.

package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// followingVolume has an image with many files at the path of a named volume, as static files or node_modules are.
func (t *safeTrial) followingVolume(ctx context.Context) {
	t.project("follows")
	t.writeFiles("static", 1000*t.scale, 2000)
	t.write("Dockerfile", "FROM base:1\nCOPY static /static\nCOPY version /static/\n")

	// The images are built beforehand, so that only the volume costs time.
	release := func(version string) {
		t.write("version", version)
		t.skein(ctx, "build -t static:"+version+" .", "")
		t.write("compose.yaml", "services: {web: {image: 'static:"+version+"', volumes: ['static:/static'], "+oneTask+"}}\nvolumes: {static: }")
	}
	release("1")
	t.measure("following volume: first", 1, t.command(ctx, "deploy"))
	release("2")
	t.measure("following volume: a new image", 1, t.command(ctx, "deploy"))
	t.skein(ctx, "exec follows_web -- /busybox grep -q 2 /static/version", "")
	t.measure("following volume: a restart", 1, t.command(ctx, "restart follows_web"))
}

// writtenFiles has one written file in the last folder of an image's many, so that a node must look at all of them.
func (t *safeTrial) writtenFiles(ctx context.Context) {
	compose := func(mounts string) {
		t.write("compose.yaml", "services: {web: {image: 'static:1', volumes: ["+mounts+"], "+oneTask+"}}\nvolumes: {files: }")
	}
	t.project("written")
	compose("/static")
	t.skein(ctx, "deploy", "")
	t.skein(ctx, "exec written_web -- /busybox touch /static/9/upload", "")

	const split = "--allow written_web"
	t.measure("written files: scaling is refused", safeRounds, func() time.Duration { return t.skein(ctx, "scale written_web=2", split) })

	const loss = "may start without its data"
	compose("'files:/statik'")
	t.measure("written files: a typo is refused", safeRounds, func() time.Duration { return t.skein(ctx, "deploy", loss) })
	t.measure("written files: the same, API, plan", safeRounds, t.planRequest(ctx, "plan", loss))
}

// credentials has several stacks of one project in a Git checkout, each with keys of its own.
func (t *safeTrial) credentials(ctx context.Context) {
	keys := 10 * t.scale
	writeKeys := func(file string) {
		var text strings.Builder
		for i := range keys {
			fmt.Fprintf(&text, "STRIPE_%d_API_KEY=%s\n", i, rand.Text())
		}
		t.write(file, text.String())
	}
	compose := func(version string) {
		environment := numbered(keys, `STRIPE_#_API_KEY: "${STRIPE_#_API_KEY}", `) + "VERSION: " + version
		text := "name: keys\nservices:\n"
		for i := range 5 {
			text += fmt.Sprintf("  s%d: {image: 'base:1', environment: {%s}, %s}\n", i, environment, noTasks)
		}
		t.write("compose.yaml", text)
	}

	t.project("keys")
	t.writeFiles("src", 1000*t.scale, 200)
	t.write(".gitignore", "*.env\n")
	compose("a")
	for _, line := range []string{"init -q", "add .", "-c user.name=bench -c user.email=bench@example.com commit -qm first"} {
		t.git(ctx, line)
	}

	for _, stack := range []string{"staging-keys", "test-keys", "keys"} {
		writeKeys(stack + ".env")
		t.skein(ctx, "deploy --env-file "+stack+".env "+stack, "")
	}
	t.measure("credentials: unchanged", safeRounds, t.command(ctx, "deploy keys"))

	writeKeys("keys.env")
	compose("b")
	t.measure("credentials: all rotated, API, plan", safeRounds, t.planRequest(ctx, "plan keys", ""))
	t.measure("credentials: all rotated", 1, t.command(ctx, "deploy keys"))
	t.measure("credentials: a rollback keeps them", 1, t.command(ctx, "rollback --yes keys"))

	const copied, refusal = " --env-file keys.env --allow keys.env copy-keys", "STRIPE_0_API_KEY"
	t.measure("credentials: a copy is refused", safeRounds, func() time.Duration { return t.skein(ctx, "deploy"+copied, refusal) })
	t.measure("credentials: the same, API, plan", safeRounds, t.planRequest(ctx, "plan"+copied, refusal))
}

func (t *safeTrial) git(ctx context.Context, line string) {
	git, err := exec.LookPath("git")
	if t.err == nil {
		t.err = err
	}
	t.runCommand(exec.CommandContext(ctx, git, strings.Fields(line)...), "")
}

// updateByHand changes one service of the gate's stack. The responses of all its routes are watched.
func (t *safeTrial) updateByHand(ctx context.Context) {
	t.measure("service update in that stack", safeRounds, func() time.Duration {
		return t.skein(ctx, "service update --env-add BY_HAND="+rand.Text()+" gated_s0", "")
	})
}

// logSearch looks for the first line of a log, as the web UI's search does.
func (t *safeTrial) logSearch(ctx context.Context) {
	script := fmt.Sprintf("echo needle; /busybox seq %d; /busybox touch /done; exec /busybox httpd -f", 20_000*t.scale)
	t.project("logged")
	t.write("compose.yaml", "services: {web: {image: 'base:1', command: [/busybox, sh, -c, '"+script+"'], "+oneTask+
		", healthcheck: {test: [CMD, /busybox, test, -e, /done]}}}")
	t.skein(ctx, "deploy", "")

	const search = "grep needle logged"
	t.measure("log search", safeRounds, t.command(ctx, search))
	t.measure("log search: API", safeRounds, t.lastRequest(ctx, "/logs", search, ""))
}
