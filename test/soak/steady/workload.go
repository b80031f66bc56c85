package steady

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"skein/cmd/dev"
	"skein/runtime/backoff"
	"skein/test/lib/unpacked"
)

const (
	replicas     = 3
	assetBytes   = 256 << 10 // what changes in each image
	badOneIn     = 8         // cycles, for a version that crashes
	requestPause = 500 * time.Millisecond
	// exitRolledBack is the exit code of a deploy that has failed and was undone.
	exitRolledBack = 2
)

const (
	dockerfile  = "FROM scratch\nCOPY busybox /\nCOPY www /www/\nCMD [\"/busybox\", \"sh\", \"/www/start\"]\n"
	goodVersion = "exec /busybox httpd -f -v -p 8080 -h /www\n"
	badVersion  = "echo this version crashes on purpose; exit 3\n"
	// baseImage is for the services whose image never changes.
	baseImage = "base:1"
)

const shopFile = `services:
  web:
    build: .
    init: true
    routes: [{host: shop.test, port: 8080, https: "off"}]
    healthcheck: {test: [CMD, /busybox, wget, -qO-, "127.0.0.1:8080"], interval: 5s}
    deploy: {replicas: %d}
  report:
    image: %s
    command: [/busybox, wget, -qO-, "web:8080"]
    deploy: {mode: replicated-job}
    x-skein:
      cron: {schedule: "@every 17s"}
`

// branchFile is a short-lived stack. Each one brings new names for a service, a network, a route and a secret.
const branchFile = `services:
  web:
    image: %s
    init: true
    routes: [{host: %s.test, port: 8080, https: "off"}]
    ports: ["8080"]
    secrets: [token]
secrets:
  token: {file: branch-token}
`

// tally counts attempts and their failures.
type tally struct{ tried, failed atomic.Int64 }

func (t *tally) record(err error) {
	t.tried.Add(1)
	if err != nil {
		t.failed.Add(1)
	}
}

func (t *tally) String() string { return fmt.Sprintf("%d of %d", t.failed.Load(), t.tried.Load()) }

// workload uses a cluster as a busy team does. It counts what fails and carries on.
type workload struct {
	cluster *dev.Cluster
	home    string
	folder  string // of the app
	rand    *rand.Rand

	operations, requests tally
}

// newWorkload deploys the first version of the app.
func newWorkload(ctx context.Context, cluster *dev.Cluster, dir string, seed uint64) (*workload, error) {
	w := &workload{cluster: cluster, home: dir, folder: filepath.Join(dir, "shop"), rand: rand.New(rand.NewPCG(seed, 0))}
	busybox, err := unpacked.Busybox()
	if err != nil {
		return nil, err
	}
	err = errors.Join(
		os.MkdirAll(filepath.Join(w.folder, "www"), 0o755),
		os.WriteFile(filepath.Join(w.folder, "busybox"), busybox, 0o755),
		w.write("www/index.html", "hello\n"),
		w.write("www/start", goodVersion),
		w.write("Dockerfile", dockerfile),
		w.write("compose.yaml", fmt.Sprintf(shopFile, replicas, baseImage)),
	)
	if err != nil {
		return nil, err
	}
	if err := w.skein(ctx, "build", "-t", baseImage, "."); err != nil {
		return nil, err
	}
	return w, w.deploy(ctx, goodVersion)
}

func (w *workload) write(name, content string) error {
	return os.WriteFile(filepath.Join(w.folder, name), []byte(content), 0o644)
}

// skein runs a command on the first node, which therefore does all builds.
func (w *workload) skein(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, w.cluster.Binary, args...)
	cmd.Dir = w.folder
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + w.home, "DOCKER_HOST=unix://" + w.cluster.Nodes[0].Socket}
	if printed, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("skein %s: %w\n%s", strings.Join(args, " "), err, printed)
	}
	return nil
}

// runCycle leaves the cluster with the services and replicas that it found.
func (w *workload) runCycle(ctx context.Context, number int) {
	var branch sync.WaitGroup
	defer branch.Wait()
	branch.Go(func() {
		name := fmt.Sprint("branch", number)
		w.count(w.deployBranch(ctx, name))
		w.insist(ctx, "stack", "rm", name)
	})

	if w.rand.IntN(badOneIn) == 0 {
		w.count(w.deployBadVersion(ctx))
	}
	w.count(w.deploy(ctx, goodVersion))
	w.count(w.skein(ctx, "service", "scale", fmt.Sprint("shop_web=", replicas+1+w.rand.IntN(replicas))))
	w.insist(ctx, "service", "scale", fmt.Sprint("shop_web=", replicas))
}

func (w *workload) count(err error) {
	w.operations.record(err)
	if err != nil {
		fmt.Println("failed:", err)
	}
}

// insist repeats a command that cleans up, because what it leaves behind would look like a leak.
func (w *workload) insist(ctx context.Context, args ...string) {
	const attempts, pause = 10, 10 * time.Second
	for range attempts {
		err := w.skein(ctx, args...)
		w.count(err)
		if err == nil || backoff.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// deploy builds and rolls out an image that the cluster has never seen.
func (w *workload) deploy(ctx context.Context, startScript string) error {
	asset := make([]byte, assetBytes)
	for i := range asset {
		asset[i] = byte(w.rand.Uint32())
	}
	if err := errors.Join(w.write("www/asset", string(asset)), w.write("www/start", startScript)); err != nil {
		return err
	}
	return w.skein(ctx, "deploy", "--yes", "--supersede", "-f", "compose.yaml", "shop")
}

func (w *workload) deployBadVersion(ctx context.Context) error {
	err := w.deploy(ctx, badVersion)
	if err == nil {
		return errors.New("the deploy of a version that crashes has succeeded")
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == exitRolledBack {
		return nil
	}
	return err
}

func (w *workload) deployBranch(ctx context.Context, name string) error {
	if err := w.write("branch-token", "token-of-"+name); err != nil { // The gate refuses the token of another stack.
		return err
	}
	if err := w.write("branch.yaml", fmt.Sprintf(branchFile, baseImage, name)); err != nil {
		return err
	}
	if err := w.skein(ctx, "deploy", "--yes", "-f", "branch.yaml", name); err != nil {
		return err
	}
	for _, node := range w.cluster.Nodes {
		w.requests.record(visit(ctx, node, name+".test"))
	}
	return nil
}

// sendRequests asks for the app's route on each node in turn, until ctx ends.
func (w *workload) sendRequests(ctx context.Context) {
	nodes := w.cluster.Nodes
	for i := 0; backoff.Sleep(ctx, requestPause) == nil; i++ {
		w.requests.record(visit(ctx, nodes[i%len(nodes)], "shop.test"))
	}
}

// visitor opens a connection for each request, as many different visitors do.
var visitor = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

func visit(ctx context.Context, node *dev.Node, host string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+node.Address, nil)
	if err != nil {
		return err
	}
	request.Host = host
	response, err := visitor.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

func (w *workload) summary() string {
	return fmt.Sprintf("failed so far: %s operations, %s requests", &w.operations, &w.requests)
}

// checkProgress rejects a run in which over a fifth of the work failed: a cluster that does nothing does not grow either.
func (w *workload) checkProgress() error {
	for _, t := range []*tally{&w.operations, &w.requests} {
		if 5*t.failed.Load() > t.tried.Load() {
			return fmt.Errorf("too little work was done to judge the run; %s", w.summary())
		}
	}
	return nil
}
