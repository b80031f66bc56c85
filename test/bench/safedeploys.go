// This file measures the features that make a deploy safe, on a usual input and on one ten times as large.

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"skein/test/lib/unpacked"
)

const (
	safeRounds = 3
	// safeHistory is the number of earlier deploys with variables. A plan reads those of up to 20, but so many would take a minute.
	safeHistory = 5

	// Only the gate and the bound folders need tasks. Elsewhere their starts would hide what the feature costs.
	noTasks  = "deploy: {replicas: 0}"
	oneTask  = "deploy: {update_config: {monitor: 1ms}}"
	safeBase = "FROM scratch\nCOPY busybox /\nSTOPSIGNAL SIGKILL\n" + `CMD ["/busybox", "sh", "-c", "echo >/data/file; exec /busybox httpd -f"]` + "\n"
)

// safeScales are the factors of the usual input.
var safeScales = []int{1, 10}

// safeCost has the medians of a case's rounds. The daemon's processor time includes its supervisor, but no container.
type safeCost struct{ elapsed, client, daemon time.Duration }

func (c safeCost) cpu() time.Duration { return c.client + c.daemon }

type safeKey struct {
	name  string
	build build
	scale int
}

// safeResults has the costs of all clusters, and the names of the cases in their order.
type safeResults struct {
	names []string
	costs map[safeKey]safeCost
}

// safeTrial is one cluster, of one build and for one scale. After its first error, its methods do nothing.
type safeTrial struct {
	*bench
	results *safeResults
	build   build
	scale   int
	folder  string // of the current project
	err     error
}

// safeDeploys gives each size and build a cluster of one node. The old build has only the cases that 0.16.0 has too.
func (b *bench) safeDeploys(ctx context.Context) error {
	results := &safeResults{costs: map[safeKey]safeCost{}}
	for round, scale := range safeScales {
		err := b.inTurns(round, func(c *bench, v build) error {
			return (&safeTrial{bench: c, results: results, build: v, scale: scale}).run(ctx)
		})
		if err != nil {
			return err
		}
	}

	results.print()
	return nil
}

func (r *safeResults) print() {
	fmt.Println("  usual: 1,000 files to build, 50 variables, 2 promoted services, 500 bound files of 20 MB, 10 gated services beside 3 stacks,")
	fmt.Println("  10 credentials in each of 3 stacks, 1,000 files in a checkout and in a volume, 20,000 lines of log")
	fmt.Printf("  %-44s %-26s %-26s %s\n", "ms: elapsed, CPU of client, CPU of daemon", "    usual", "    ten times", "CPU, ten times over usual")
	for _, name := range r.names {
		for v, label := range []string{thisBuild: name, oldBuild: "… with " + oldBuild.String()} {
			usual, isMeasured := r.costs[safeKey{name, build(v), safeScales[0]}]
			if !isMeasured {
				continue
			}

			large := r.costs[safeKey{name, build(v), safeScales[1]}]
			fmt.Printf("  %-44s", label)
			for _, c := range []safeCost{usual, large} {
				fmt.Printf(" %8d %8d %8d", c.elapsed.Milliseconds(), c.client.Milliseconds(), c.daemon.Milliseconds())
			}
			fmt.Printf(" %4.1f\n", ratio(large.cpu(), usual.cpu()))
		}
	}
}

func (t *safeTrial) run(ctx context.Context) error {
	busybox, err := unpacked.Busybox()
	if err := errors.Join(err, t.up(ctx, 1, 0)); err != nil {
		return err
	}
	t.project("base")
	t.write("busybox", string(busybox))
	t.write("Dockerfile", safeBase)
	t.skein(ctx, "build -t base:1 .", "")

	t.credentialFiles(ctx)
	t.rememberedFiles(ctx)
	t.promotion(ctx)
	t.boundFolder(ctx)
	if t.build == thisBuild {
		t.credentials(ctx)
		t.followingVolume(ctx)
		t.writtenFiles(ctx)
		t.logSearch(ctx)
	}
	t.gate(ctx) // Its tasks would add to the costs of the others.
	return t.err
}

func (t *safeTrial) credentialFiles(ctx context.Context) {
	const oneStage = "FROM base:1\nCOPY . /app\n"
	t.project("built")
	t.writeFiles("src", 1000*t.scale, 2000)
	t.write("compose.yaml", "services: {web: {build: ., "+noTasks+"}}")
	t.write("Dockerfile", oneStage)
	t.skein(ctx, "deploy", "")

	afterEdit := func(refusal string) safeRound {
		return func() time.Duration {
			t.write("src/edited", rand.Text())
			return t.skein(ctx, "deploy", refusal)
		}
	}
	t.measure("build: no credential file, unchanged", safeRounds, t.command(ctx, "deploy"))
	t.measure("build: no credential file", 1, afterEdit(""))

	t.write(".env", "PASSWORD="+rand.Text())
	t.write(".dockerignore", ".env")
	t.measure("build: .env is ignored", 1, afterEdit(""))
	t.write(".dockerignore", "")
	t.measure("build: .env is refused", 1, afterEdit("would contain credentials"))
	t.write("Dockerfile", oneStage+"FROM base:1\nCOPY --from=0 /app/src /app\n")
	t.measure("build: .env is in an earlier stage", 1, afterEdit(""))
}

// rememberedFiles gives each of five services all variables. A fifth of them are credentials.
func (t *safeTrial) rememberedFiles(ctx context.Context) {
	var values, environment strings.Builder
	for i := range 50 * t.scale {
		name := fmt.Sprint("SETTING_", i)
		if i%5 == 0 {
			name = fmt.Sprint("PASSWORD_", i)
		}
		fmt.Fprintf(&values, "%s=%s\n", name, rand.Text())
		fmt.Fprintf(&environment, `%s: "${%[1]s}", `, name)
	}
	t.project("variables")
	t.write("live.env", values.String())
	t.write("live.yaml", "services:\n"+numbered(5, "  s#: {image: 'base:1', environment: {"+environment.String()+"}, "+noTasks+"}\n"))

	const named = "deploy -f live.yaml --env-file live.env variables"
	for range safeHistory {
		t.skein(ctx, named, "")
	}
	t.measure("variables: files are named", safeRounds, t.command(ctx, named))

	t.measure("variables: files are remembered", safeRounds, t.command(ctx, "deploy variables"))
	t.err = errors.Join(t.err, os.Remove(filepath.Join(t.folder, "live.env")))
	t.measure("variables: the env file is missing", safeRounds, t.command(ctx, "deploy variables"))
	t.measure("variables: API, plan", safeRounds, t.planRequest(ctx, "plan variables", ""))
}

func (t *safeTrial) promotion(ctx context.Context) {
	services := 2 * t.scale
	t.project("promoted")
	for i := range services {
		t.write(fmt.Sprintf("s%d/Dockerfile", i), "FROM base:1\nCOPY version /\n")
		t.write(fmt.Sprintf("s%d/version", i), rand.Text())
	}
	t.write("compose.yaml", "name: promoted\nservices:\n"+numbered(services, "  s#: {build: s#, "+noTasks+"}\n"))
	t.skein(ctx, "deploy staging", "")

	const from = " promoted --images-from staging"
	t.measure("promotion: API, plan", safeRounds, t.planRequest(ctx, "plan"+from, ""))
	t.measure("promotion: first", 1, t.command(ctx, "deploy"+from))
	t.measure("promotion: unchanged", safeRounds, t.command(ctx, "deploy"+from))
}

func (t *safeTrial) boundFolder(ctx context.Context) {
	t.project("bound")
	t.writeFiles("site", 500*t.scale, 40_000)
	t.write("compose.yaml", "services: {web: {image: 'base:1', volumes: ['./site:/www:ro'], "+oneTask+"}}")

	t.measure("bound folder: first", 1, t.command(ctx, "deploy"))
	t.measure("bound folder: unchanged", safeRounds, t.command(ctx, "deploy"))
	t.write("site/edited", rand.Text())
	t.measure("bound folder: one file changed", 1, t.command(ctx, "deploy"))
}

// gate gives each service a volume with data, a bound file, a port and a route.
func (t *safeTrial) gate(ctx context.Context) {
	compose := func(stack string, services, firstPort int, version, volume string) {
		text := "services:\n"
		for i := range services {
			t.write(fmt.Sprint("conf/s", i), fmt.Sprint(stack, i))
			text += fmt.Sprintf("  s%d: {image: 'base:1', environment: {V: %s}, volumes: ['%s%[1]d:/data', './conf/s%[1]d:/etc/conf:ro'], ", i, version, volume)
			text += fmt.Sprintf("ports: ['%d:80'], routes: ['s%d.%s.test:80'], %s}\n", firstPort+i, i, stack, oneTask)
		}
		t.write("compose.yaml", text+"volumes:\n"+numbered(services, "  "+volume+"#:\n"))
	}
	for i := range 3 * t.scale {
		stack := fmt.Sprint("other", i)
		t.project(stack)
		compose(stack, 1, 21000+i, "v1", "data")
		t.skein(ctx, "deploy --detach", "")
	}

	t.project("gated")
	edit := func(version, volume string) { compose("gated", 10*t.scale, 22000, version, volume) }
	edit("v1", "data")
	t.measure("gate: first, with the starts of tasks", 1, t.command(ctx, "deploy"))
	t.measure("gate: unchanged", safeRounds, t.command(ctx, "deploy"))
	edit("v2", "data")
	t.measure("gate: all changed, API, plan", safeRounds, t.planRequest(ctx, "plan", ""))
	t.measure("gate: all changed, with the starts of tasks", 1, t.command(ctx, "deploy"))
	t.updateByHand(ctx)

	for i := range 10 * t.scale { // The gate lets an empty volume go.
		t.skein(ctx, fmt.Sprintf("exec gated_s%d -- /busybox touch /data/row", i), "")
	}

	const refusal = "may start without its data"
	edit("v2", "empty")
	t.measure("gate: all refused", safeRounds, func() time.Duration { return t.skein(ctx, "deploy", refusal) })
	t.measure("gate: all refused, API, plan", safeRounds, t.planRequest(ctx, "plan", refusal))
}

// numbered repeats a text, with 0, 1 and so on in the place of "#".
func numbered(n int, text string) (all string) {
	for i := range n {
		all += strings.ReplaceAll(text, "#", fmt.Sprint(i))
	}
	return all
}

// project begins a folder, whose name is that of its stack.
func (t *safeTrial) project(name string) {
	t.folder = filepath.Join(t.dir, fmt.Sprintf("safe-%d-%d", t.build, t.scale), name)
}

func (t *safeTrial) write(name, text string) {
	if t.err == nil {
		file := filepath.Join(t.folder, name)
		t.err = errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o755))
	}
}

// writeFiles writes files of random text, 50 to a folder.
func (t *safeTrial) writeFiles(folder string, files, size int) {
	content := make([]byte, size/2)
	for i := range files {
		rand.Read(content)
		t.write(fmt.Sprintf("%s/%d/%d.js", folder, i/50, i), fmt.Sprintf("%x", content))
	}
}

// safeRound does a case once, and returns the processor time of its client.
type safeRound func() time.Duration

func (t *safeTrial) measure(name string, rounds int, round safeRound) {
	var elapsed, client, daemon []time.Duration
	for range rounds {
		if t.err != nil {
			return
		}
		before, began := t.daemonCPU(t.Nodes[0]), time.Now()
		client = append(client, round())
		elapsed = append(elapsed, time.Since(began))
		daemon = append(daemon, t.daemonCPU(t.Nodes[0])-before)
	}

	if t.build == thisBuild && t.scale == safeScales[0] {
		t.results.names = append(t.results.names, name)
	}
	t.results.costs[safeKey{name, t.build, t.scale}] = safeCost{middle(elapsed), middle(client), middle(daemon)}
}

func (t *safeTrial) command(ctx context.Context, line string) safeRound {
	return func() time.Duration { return t.skein(ctx, line, "") }
}

// skein runs a command in the project's folder, and returns its processor time. If refusal is set, it must fail with that text.
func (t *safeTrial) skein(ctx context.Context, line, refusal string) time.Duration {
	return t.runCommand(t.cli(ctx, strings.Fields(line)...), refusal)
}

func (t *safeTrial) runCommand(cmd *exec.Cmd, refusal string) time.Duration {
	if t.err == nil {
		cmd.Dir = t.folder
		cmd.Path, t.err = filepath.Abs(cmd.Path)
	}
	if t.err != nil {
		return 0
	}

	_, err := timed(cmd)
	switch {
	case refusal != "" && err == nil:
		t.err = fmt.Errorf("%s was not refused", cmd)
	case err != nil && (refusal == "" || !strings.Contains(err.Error(), refusal)):
		t.err = err
	default:
		return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	return 0
}

func (t *safeTrial) planRequest(ctx context.Context, line, refusal string) safeRound {
	return t.lastRequest(ctx, "/plan", line, refusal)
}

// lastRequest runs a command through a relay, and returns a round that repeats its last request whose path has that ending.
func (t *safeTrial) lastRequest(ctx context.Context, ending, line, refusal string) safeRound {
	daemon := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", t.Nodes[0].Socket)
	}}

	var last atomic.Pointer[func() *http.Request]
	relay := &http.Server{Handler: &httputil.ReverseProxy{Transport: daemon, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: "skein"})
		if !strings.HasSuffix(r.Out.URL.Path, ending) {
			return
		}
		body, _ := io.ReadAll(r.In.Body) // The daemon refuses one that is cut.
		original := r.Out.Clone(ctx)
		again := func() *http.Request {
			request := original.Clone(ctx)
			request.Body = io.NopCloser(bytes.NewReader(body))
			return request
		}
		r.Out.Body = again().Body
		last.Store(&again)
	}}}
	defer relay.Close()

	socket := filepath.Join(t.dir, "relay.sock")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.err = errors.Join(t.err, err)
		return nil
	}
	defer listener.Close()
	go relay.Serve(listener)

	t.runCommand(exec.CommandContext(ctx, t.opts.binary, strings.Fields("-H unix://"+socket+" "+line)...), refusal)
	if t.err == nil && last.Load() == nil {
		t.err = fmt.Errorf("%q has sent no request to %s", line, ending)
	}

	return func() time.Duration {
		response, err := daemon.RoundTrip((*last.Load())())
		if err != nil {
			t.err = err
			return 0
		}
		defer response.Body.Close()

		text, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK || !bytes.Contains(text, []byte(refusal)) {
			t.err = errors.Join(err, fmt.Errorf("the request of %q: %s: %.300s", line, response.Status, text))
		}
		return 0
	}
}
