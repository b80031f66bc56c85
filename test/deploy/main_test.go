// Package deploy tests deploys, routes, secrets, scaling and schedules on one real cluster of a manager and two workers. Tests run side by side:
// each uses names of its own and leaves the nodes alone.
package deploy

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"skein/cmd/dev"
	"skein/test/lib/images"
	"skein/test/lib/lab"
	"skein/test/lib/tier"
)

// shared is the cluster. The first test that needs it starts it.
var shared struct {
	*dev.Cluster
	name, dir, registry string
	ports               atomic.Int32
}

var startShared = sync.OnceValue(func() (err error) {
	here, _ := os.Getwd()
	shared.name = fmt.Sprintf("d%05x", crc32.ChecksumIEEE([]byte(here))>>12) // checkouts can test at once
	if shared.dir, err = os.MkdirTemp("", "skein-deploy-"); err != nil {
		return err
	}
	binary := filepath.Join(shared.dir, "skein")
	err = errors.Join(lab.BuildSkein(binary), images.Build(context.Background(), filepath.Join(shared.dir, "app"), "./testdata/app"))
	if err := errors.Join(err, dev.Down(shared.name)); err != nil { // of a run that was killed
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), lab.Patience)
	defer cancel()
	if shared.Cluster, err = dev.Up(ctx, dev.Options{Name: shared.name, Managers: 1, Workers: 2, Binary: binary}); err != nil {
		return err
	}
	// A busy machine can silence a node until it is called down. Tests count on their tasks staying the same processes.
	grace := exec.CommandContext(ctx, binary, "cluster", "set", "node.down-grace=1h")
	host := "unix://" + shared.Nodes[0].Socket
	grace.Env = append(os.Environ(), "SKEIN_HOST="+host, "DOCKER_HOST="+host)
	if out, err := grace.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", grace, err, out)
	}
	var programs []images.Program
	for _, v := range []string{"v1", "v2"} {
		programs = append(programs, images.Program{Ref: "app:" + v, Path: "/app", File: filepath.Join(shared.dir, "app"), Env: []string{"VERSION=" + v}})
	}
	_, shared.registry, err = images.Serve(shared.HostAddr(), programs...)
	return err
})

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "6") // they mostly wait; the command line overrides it
	tier.SkipLater(m, "test/deploy")
	code := lab.Main(m)
	if code != 0 && shared.Cluster != nil {
		for _, n := range shared.Nodes {
			log, _ := os.ReadFile(filepath.Join(filepath.Dir(n.StateDir), "daemon.log"))
			fmt.Printf("--- log of %s (end)\n%s\n", n.Name, log[max(0, len(log)-3000):])
		}
	}
	if shared.name != "" {
		err := errors.Join(dev.Down(shared.name), os.RemoveAll(shared.dir))
		if left := dev.Leftovers(shared.name); err != nil || len(left) > 0 {
			fmt.Println("take the cluster down:", err, left)
			code = 1
		}
	}
	os.Exit(code)
}

// user is one test at a terminal of the manager, Nodes[0].
type user struct {
	*dev.Cluster
	t   *testing.T
	dir string   // where commands run
	env []string // of commands; APP is the image without its tag
}

// newUser makes the test parallel and waits for the cluster.
func newUser(t *testing.T) *user {
	t.Helper()
	lab.NeedRoot(t)
	t.Parallel()
	return newLoneUser(t)
}

// newLoneUser is for a test that changes the whole cluster for a while. It runs before the parallel tests, with none beside it.
func newLoneUser(t *testing.T) *user {
	t.Helper()
	lab.NeedRoot(t)
	if err := startShared(); err != nil {
		t.Fatal(err)
	}
	host := "unix://" + shared.Nodes[0].Socket

	// The folder names the Compose project, and stacks of one project may not share an env file.
	dir, err := os.MkdirTemp(t.TempDir(), "project")
	if err != nil {
		t.Fatal(err)
	}

	u := &user{shared.Cluster, t, dir, []string{"SKEIN_HOST=" + host, "DOCKER_HOST=" + host, "DOCKER_CLI_HINTS=false", "APP=" + shared.registry + "/app"}}
	u.await("skein node ls --format {{.Status}}", "Ready\nReady\nReady")
	return u
}

// image is testdata/app in version v1 or v2.
func (u *user) image(version string) string { return shared.registry + "/app:" + version }

// port returns one to publish that no other test has.
func (u *user) port() int { return 9000 + int(shared.ports.Add(1)) }

// url is a port of a node.
func (u *user) url(node, port int) string {
	return fmt.Sprintf("http://%s:%d", u.Nodes[node].Address, port)
}

// write makes a file in the directory of the commands.
func (u *user) write(name, text string) {
	u.t.Helper()
	path := filepath.Join(u.dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		u.t.Fatal(err)
	}
}

// try runs a line of the shell, and returns both its outputs. One that starts with docker skips the test where that is missing.
func (u *user) try(line string) (out string, code int) {
	u.t.Helper()
	if _, err := exec.LookPath("docker"); err != nil && strings.HasPrefix(line, "docker ") {
		u.t.Skip("no docker command line on this machine")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*lab.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", line)
	cmd.Dir, cmd.WaitDelay = u.dir, 10*time.Second
	cmd.Env = append(append(os.Environ(), "PATH="+shared.dir+":"+os.Getenv("PATH")), u.env...)
	text, err := cmd.CombinedOutput()
	if ctx.Err() != nil || cmd.ProcessState == nil {
		u.t.Fatalf("%s: %v\n%s", line, errors.Join(ctx.Err(), err), text)
	}
	return strings.TrimSpace(string(text)), cmd.ProcessState.ExitCode()
}

// run ends the test unless the line exits with code and prints all of want.
func (u *user) run(line string, code int, want ...string) string {
	u.t.Helper()
	out, got := u.try(line)
	for try := 0; got != code && strings.Contains(out, "update out of sequence") && try < 5; try++ { // the API wants the user to repeat it
		out, got = u.try(line)
	}
	if got != code || !containsAll(out, want) {
		u.t.Fatalf("%s: exit code %d, want %d and %q\n%s", line, got, code, want, out)
	}
	return out
}

// await repeats the line until it succeeds and prints all of want.
func (u *user) await(line string, want ...string) (out string) {
	u.t.Helper()
	u.eventually(fmt.Sprintf("%s prints %q", line, want), func() (bool, string) {
		var code int
		out, code = u.try(line)
		return code == 0 && containsAll(out, want), out
	})
	return out
}

// awaitPage asks the URL until it answers with 200 and all of want.
func (u *user) awaitPage(url string, want ...string) {
	u.t.Helper()
	u.eventually(fmt.Sprintf("%s answers %q", url, want), func() (bool, string) {
		body, err := lab.Get(url, 10*time.Second)
		return err == nil && containsAll(body, want), fmt.Sprint(body, err)
	})
}

// eventually polls until ok holds, and otherwise ends the test with its last explanation.
func (u *user) eventually(what string, ok func() (bool, string)) {
	u.t.Helper()
	for begun := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		done, why := ok()
		if done {
			return
		}
		if time.Since(begun) > lab.Patience {
			u.t.Fatalf("%s: not within %v: %s", what, lab.Patience, why)
		}
	}
}

// keepAsking sends requests to a port of all nodes in turn, from when all answer until stop. A lost request fails the test.
func (u *user) keepAsking(port int) (stop func()) {
	u.t.Helper()
	for node := range u.Nodes {
		u.awaitPage(u.url(node, port))
	}
	ctx, cancel := context.WithCancel(context.Background())
	var asker sync.WaitGroup
	asker.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			if _, err := lab.Get(u.url(n%len(u.Nodes), port), time.Minute); err != nil {
				u.t.Errorf("request %d was lost: %v", n, err)
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	})
	stop = func() { cancel(); asker.Wait() }
	u.t.Cleanup(stop)
	return stop
}

func containsAll(text string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}
