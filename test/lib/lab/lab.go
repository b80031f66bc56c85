// Package lab runs real clusters for tests: network namespaces as hosts, the real binary as daemons, a registry with the tests' web app.
package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/cmd/dev"
	"skein/runtime/image"
	"skein/runtime/image/registry"
	"skein/test/lib/skip"
)

// Lab is a cluster and a registry. It is removed with the test, which fails if anything is left.
type Lab struct {
	*dev.Cluster
	t        testing.TB
	Registry string // host:port as nodes reach it
	Binary   string
	images   *registry.Registry
	env      []string // nil until Setenv or Unsetenv is called
}

// Patience bounds the wait for what must happen. Other tests take most of the machine at times, so tests here say nothing on speed: those in
// virtual time and the long runs do.
const Patience = 2 * time.Minute

// NeedRoot skips tests that cannot run here.
func NeedRoot(t testing.TB) {
	t.Helper()
	skip.WithoutPrivileges(t, "run containers")
	if testing.Short() {
		t.Skip("-short: real clusters are left out")
	}
}

var built atomic.Bool // whether build ran

// build compiles the programs once per test binary.
var build = sync.OnceValues(func() (dir string, err error) {
	built.Store(true)
	dir, err = os.MkdirTemp("", "skein-lab-")
	if err != nil {
		return "", err
	}
	for out, args := range map[string][]string{
		"webapp-v1": {"-ldflags", "-s -w -X main.version=v1", "skein/cmd/demo/webapp"},
		"webapp-v2": {"-ldflags", "-s -w -X main.version=v2", "skein/cmd/demo/webapp"},
	} {
		cmd := exec.Command("go", append([]string{"build", "-o", filepath.Join(dir, out)}, args...)...)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if msg, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build %s: %w: %s", out, err, msg)
		}
	}
	return dir, BuildSkein(filepath.Join(dir, "skein"))
})

// Main runs the tests and removes what build made. Under the race detector it fails on a race in any process of skein.
func Main(m *testing.M) int {
	_ = os.Unsetenv("GOGC") // Daemons collect garbage as on a user's machine.
	_ = os.Unsetenv("CI")   // Commands are a person's wherever the tests run. A test that plays a pipeline sets it itself.

	if racing() {
		if err := collectRaces(); err != nil {
			fmt.Println(err)
			return 1
		}
		defer os.RemoveAll(races.dir)
	}
	code := m.Run()
	if err := newRaces(); err != nil {
		fmt.Println(err)
		code = 1
	}
	if built.Load() {
		dir, _ := build()
		_ = os.RemoveAll(dir)
	}
	return code
}

// Binary builds skein, once per test binary, and returns its path.
func Binary(t testing.TB) string {
	t.Helper()
	NeedRoot(t)
	dir, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "skein")
}

// New starts a cluster; flags are further ones of every daemon.
func New(t testing.TB, name string, managers, workers int, flags ...string) *Lab {
	t.Helper()
	return NewOnDisks(t, name, managers, workers, 0, flags...)
}

// NewOnDisks is New for nodes whose state is on a disk of their own, which a test may fill or break. With 0 it is on the machine's.
func NewOnDisks(t testing.TB, name string, managers, workers, diskMiB int, flags ...string) *Lab {
	t.Helper()
	return start(t, dev.Options{Name: name, Managers: managers, Workers: workers, DiskMiB: diskMiB, Binary: Binary(t), Flags: flags})
}

// NewEncrypted is New with the encryption that a real cluster has by default.
func NewEncrypted(t testing.TB, name string, managers, workers int) *Lab {
	t.Helper()
	l := start(t, dev.Options{Name: name, Managers: managers, Workers: workers, Binary: Binary(t), DefaultEncryption: true})
	if status, stderr, _ := l.Skein(0, "net", "status"); !strings.Contains(status, "Encryption between nodes is on") {
		t.Fatalf("the new cluster is not encrypted:\n%s%s", status, stderr)
	}
	return l
}

// NewOfRelease is New with another skein binary, such as that of a former release.
func NewOfRelease(t testing.TB, binary, name string, managers, workers int) *Lab {
	t.Helper()
	NeedRoot(t)
	return start(t, dev.Options{Name: name, Managers: managers, Workers: workers, Binary: binary, DefaultEncryption: predatesEncryption(binary)})
}

// predatesEncryption tells a release that makes only plain clusters, and refuses the option encryption=off as unknown.
func predatesEncryption(binary string) bool {
	const levelOfEncryption = 8
	var described struct{ FeatureLevel uint32 }
	out, err := exec.Command(binary, "upgrade", "--describe").Output() // fails with the first release
	return err != nil || json.Unmarshal(out, &described) != nil || described.FeatureLevel < levelOfEncryption
}

// start replaces any cluster of the same name, so tests that can run at the same time need different names.
func start(t testing.TB, options dev.Options) *Lab {
	t.Helper()
	name := options.Name
	if err := dev.Down(name); err != nil { // of a run that was killed
		t.Fatal(err)
	}

	// The first call registers the removal of all temporary folders. That must come after the daemons' end, since they write backups there.
	t.TempDir()

	l := &Lab{t: t, Binary: options.Binary}
	t.Cleanup(func() {
		if t.Failed() {
			l.dumpLogs()
		}
		if err := dev.Down(name); err != nil {
			t.Errorf("take the cluster down: %v", err)
		}
		for _, x := range dev.Leftovers(name) {
			t.Errorf("left behind: %s", x)
		}
		if err := newRaces(); err != nil {
			t.Error(err)
		}
	})

	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	var err error
	if l.Cluster, err = dev.Up(ctx, options); err != nil {
		t.Fatal(err)
	}
	l.serve()
	l.awaitReady(options.Managers)
	return l
}

// For returns the same cluster for a subtest, so that a failure ends only that.
func (l *Lab) For(t testing.TB) *Lab {
	shared := *l
	shared.t = t
	return &shared
}

// awaitReady waits until every node takes tasks and every manager votes.
func (l *Lab) awaitReady(managers int) {
	l.t.Helper()
	api, err := l.Nodes[0].Client()
	if err != nil {
		l.t.Fatal(err)
	}
	defer api.Close()
	l.Eventually(Patience, "all nodes are ready", func() (bool, string) {
		list, err := api.NodeList(l.t.Context(), client.NodeListOptions{})
		ready, voters := 0, 0
		for _, n := range list.Items {
			if n.Status.State == swarm.NodeStateReady {
				ready++
			}
			if n.ManagerStatus != nil {
				voters++
			}
		}
		return ready == len(l.Nodes) && voters == managers, fmt.Sprintf("%d ready, %d managers: %v", ready, voters, err)
	})
}

// webImages packs the web app once per test binary. The keys are the images' names in the registry.
var webImages = sync.OnceValues(func() (map[string]image.Artifact, error) {
	dir, err := build()
	if err != nil {
		return nil, err
	}

	images := map[string]image.Artifact{}
	for _, version := range []string{"v1", "v2"} {
		program, err := os.ReadFile(filepath.Join(dir, "webapp-"+version))
		if err != nil {
			return nil, err
		}
		images["web:"+version], err = image.FromBinary("/webapp", program, ocispec.Platform{OS: "linux", Architecture: runtime.GOARCH}, ocispec.ImageConfig{})
		if err != nil {
			return nil, err
		}
	}
	return images, nil
})

func (l *Lab) serve() {
	l.t.Helper()
	images, err := webImages()
	if err != nil {
		l.t.Fatal(err)
	}

	reg, err := registry.New(registry.Config{})
	if err != nil {
		l.t.Fatal(err)
	}
	for name, art := range images {
		if _, err := reg.Put(name, art.MediaType, art.Manifest, art.Blobs()...); err != nil {
			l.t.Fatal(err)
		}
	}

	ln, err := l.Listen()
	if err != nil {
		l.t.Fatal(err)
	}
	srv := &http.Server{Handler: reg, ReadHeaderTimeout: 10 * time.Second}
	done := make(chan struct{})
	go func() { defer close(done); _ = srv.Serve(ln) }()
	l.t.Cleanup(func() { srv.Close(); <-done })
	l.Registry = ln.Addr().String()
	l.images = reg
}

// Image is the tests' web app, version v1 or v2.
func (l *Lab) Image(version string) string { return l.Registry + "/web:" + version }

// AddImage puts version v2 of the web app into the registry under another tag. The image claims an architecture, and sets variables.
func (l *Lab) AddImage(tag, arch string, env ...string) {
	l.t.Helper()
	dir, err := build()
	if err != nil {
		l.t.Fatal(err)
	}
	program, err := os.ReadFile(filepath.Join(dir, "webapp-v2"))
	if err != nil {
		l.t.Fatal(err)
	}

	art, err := image.FromBinary("/webapp", program, ocispec.Platform{OS: "linux", Architecture: arch}, ocispec.ImageConfig{Env: env})
	if err != nil {
		l.t.Fatal(err)
	}
	if _, err := l.images.Put("web:"+tag, art.MediaType, art.Manifest, art.Blobs()...); err != nil {
		l.t.Fatal(err)
	}
}

func (l *Lab) dumpLogs() {
	if l.Cluster == nil {
		return
	}
	for _, n := range l.Nodes {
		b, err := os.ReadFile(filepath.Join(filepath.Dir(n.StateDir), "daemon.log"))
		if err != nil {
			continue
		}
		lines := strings.Split(string(b), "\n")
		l.t.Logf("--- log of %s (end)\n%s", n.Name, strings.Join(lines[max(0, len(lines)-25):], "\n"))
	}
}

// Docker runs the stock docker command line against a node; the test is skipped where there is none.
func (l *Lab) Docker(node int, args ...string) (stdout, stderr string, code int) {
	l.t.Helper()
	path, err := exec.LookPath("docker")
	if err != nil {
		skip.NeedsSetup(l.t, "no docker command line on this machine")
	}
	return l.run(path, append([]string{"-H", "unix://" + l.Nodes[node].Socket}, args...)...)
}

// Skein runs the cluster's own command line against a node.
func (l *Lab) Skein(node int, args ...string) (stdout, stderr string, code int) {
	l.t.Helper()
	return l.run(l.Binary, append([]string{"-H", "unix://" + l.Nodes[node].Socket}, args...)...)
}

// cliWait bounds one command.
const cliWait = 3 * time.Minute

func (l *Lab) run(name string, args ...string) (stdout, stderr string, code int) {
	ctx, cancel := context.WithTimeout(context.Background(), cliWait)
	defer cancel()
	var o, e strings.Builder
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Stdout, cmd.Stderr = &o, &e
	cmd.Env = append(l.Environ(), "DOCKER_CLI_HINTS=false")
	err := cmd.Run()
	if ctx.Err() != nil {
		l.t.Fatalf("%s %v did not end within %v\n%s%s", name, args, cliWait, o.String(), e.String())
	}
	if err != nil && cmd.ProcessState == nil {
		l.t.Fatal(err)
	}
	return o.String(), e.String(), cmd.ProcessState.ExitCode()
}

// Must runs the stock docker command line and fails the test unless it succeeds.
func (l *Lab) Must(node int, args ...string) string {
	l.t.Helper()
	o, e, code := l.Docker(node, args...)
	// The command line reads an object and then writes it. When the cluster writes it in between, the API wants the user to repeat the command.
	for try := 0; code != 0 && strings.Contains(e, "update out of sequence") && try < 5; try++ {
		o, e, code = l.Docker(node, args...)
	}
	if code != 0 {
		l.t.Fatalf("docker %v on %s: exit code %d\n%s%s", args, l.Nodes[node].Name, code, o, e)
	}
	return strings.TrimSpace(o)
}

// Get asks a URL once over a new connection.
func Get(url string, timeout time.Duration) (string, error) {
	c := &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := c.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, b)
	}
	return string(b), err
}

// Eventually polls until ok returns true, and fails the test with the last explanation when that takes longer than limit. It returns
// how long it took.
func (l *Lab) Eventually(limit time.Duration, what string, ok func() (bool, string)) time.Duration {
	l.t.Helper()
	begun := time.Now()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		done, why := ok()
		if done {
			return time.Since(begun)
		}
		if time.Since(begun) > limit {
			l.t.Fatalf("%s: not within %v: %s", what, limit, why)
		}
		<-tick.C
	}
}
