package main

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"skein/runtime/cgroup"
)

// engine is one that builds, asked as SDKs and the docker CLI without buildx do.
type engine struct {
	name, socket string
	http         *http.Client
	cpu          func() time.Duration
}

// file is one of a build's context.
type file struct{ name, text string }

// dockerfile has five instructions; the third and what follows depend on the context.
const dockerfile = "FROM %s\nWORKDIR /app\nCOPY . .\nRUN [\"/noop\", \"true\"]\nCMD [\"/noop\"]\n"

// builds measures a small Dockerfile cold, unchanged and with one file changed, beside the build that -old names, and beside dockerd's
// classic builder where that is installed. All are up at once and take turns, so that whatever else the machine does slows them alike.
func (b *bench) builds(ctx context.Context) (err error) {
	var engines []engine
	for _, v := range b.compared() {
		c := b.with(v)
		c.opts.name += fmt.Sprint(int(v))
		defer func() { err = errors.Join(err, c.down()) }()
		e, err := c.upWithBaseImage(ctx, v.String())
		if err != nil {
			return fmt.Errorf("with %s: %w", v, err)
		}
		engines = append(engines, e)
	}
	own := engines[0]

	docker, stop, err := b.dockerd(ctx)
	if err != nil {
		return err
	}
	defer stop()
	if docker != nil {
		if err := own.copyImage(ctx, *docker, "noop"); err != nil {
			return err
		}
		engines = append(engines, *docker)
	}
	walls, cpu := map[string][]time.Duration{}, map[string]time.Duration{}
	for round := range b.opts.rounds + 1 { // the first, not counted, opens the builder
		for turn := range engines {
			e := engines[(round+turn)%len(engines)] // none always goes first
			if err := e.measure(ctx, round, walls, cpu); err != nil {
				return fmt.Errorf("%s: %w", e.name, err)
			}
		}
	}
	for _, what := range []string{"cold", "unchanged", "one file changed"} {
		for _, e := range engines {
			row(what+", "+e.name, walls[what+e.name], cpu[what+e.name])
		}
		if b.opts.old != "" {
			old := what + oldBuild.String()
			target(1.1).printTimes("  median time, over the old build's", middle(walls[what+own.name]), middle(walls[old]))
			target(1.1).printTimes("  CPU of all rounds, over the old build's", cpu[what+own.name], cpu[old])
		}
		if docker != nil {
			target(0.5).printTimes("  CPU of all rounds, over dockerd's", cpu[what+own.name], cpu[what+docker.name])
		}
	}
	return nil
}

// upWithBaseImage starts three managers, and returns the first as an engine that has the image "noop".
func (b *bench) upWithBaseImage(ctx context.Context, name string) (engine, error) {
	if err := b.up(ctx, 3, 0); err != nil {
		return engine{}, err
	}
	if err := b.pull(ctx, b.image("v1")); err != nil {
		return engine{}, err
	}
	e := engine{name: name, http: overSocket(b.Nodes[0].Socket), cpu: b.cpu}
	return e, e.tag(ctx, b.image("v1"), "noop")
}

// measure builds three times.
func (e engine) measure(ctx context.Context, round int, walls map[string][]time.Duration, cpu map[string]time.Duration) error {
	old := []file{{"Dockerfile", fmt.Sprintf(dockerfile, "noop")}, {"app", fmt.Sprint("app ", round)}, {"conf", "conf"}}
	changed := []file{old[0], {"app", fmt.Sprint("changed ", round)}, old[2]}
	for _, b := range []struct {
		what    string
		noCache bool
		files   []file
	}{{"cold", true, old}, {"unchanged", false, old}, {"one file changed", false, changed}} {
		before := e.cpu()
		begun := time.Now()
		if err := e.build(ctx, b.files, b.noCache); err != nil {
			return fmt.Errorf("build, %s: %w", b.what, err)
		}
		if round > 0 {
			walls[b.what+e.name] = append(walls[b.what+e.name], time.Since(begun))
			cpu[b.what+e.name] += e.cpu() - before
		}
	}
	return nil
}

func overSocket(path string) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}}}
}

// call asks the engine; the body is the caller's to close.
func (e engine) call(ctx context.Context, method, path string, q url.Values, body io.Reader) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://engine/v1.41"+path+"?"+q.Encode(), body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-tar")
	resp, err := e.http.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= 300 {
		defer resp.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return resp.Body, nil
}

// finish reads an answer to its end and returns the error that it tells.
func finish(body io.ReadCloser, err error) error {
	if err != nil {
		return err
	}
	defer body.Close()
	for dec := json.NewDecoder(body); ; {
		var m struct{ Error string }
		switch err := dec.Decode(&m); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case m.Error != "":
			return errors.New(m.Error)
		}
	}
}

func (e engine) build(ctx context.Context, files []file, noCache bool) error {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range files {
		err := w.WriteHeader(&tar.Header{Name: f.name, Mode: 0o644, Size: int64(len(f.text))})
		if err == nil {
			_, err = io.WriteString(w, f.text)
		}
		if err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	q := url.Values{"t": {"bench"}, "networkmode": {"none"}, "rm": {"1"}}
	if noCache {
		q.Set("nocache", "1")
	}
	return finish(e.call(ctx, http.MethodPost, "/build", q, &b))
}

func (e engine) tag(ctx context.Context, ref, name string) error {
	return finish(e.call(ctx, http.MethodPost, "/images/"+ref+"/tag", url.Values{"repo": {name}, "tag": {"latest"}}, nil))
}

func (e engine) copyImage(ctx context.Context, to engine, ref string) error {
	image, err := e.call(ctx, http.MethodGet, "/images/get", url.Values{"names": {ref}}, nil)
	if err != nil {
		return err
	}
	defer image.Close()
	return finish(to.call(ctx, http.MethodPost, "/images/load", url.Values{"quiet": {"1"}}, image))
}

// dockerd starts the installed engine of that name, nil without one, on files and in namespaces of its own.
func (b *bench) dockerd(ctx context.Context) (e *engine, stop func(), err error) {
	if !b.hasDockerd() {
		return nil, func() {}, nil
	}
	path, _ := exec.LookPath(b.opts.dockerd) // it was just found
	dir, err := os.MkdirTemp(b.dir, "d")
	if err != nil {
		return nil, nil, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, nil, err
	}
	defer log.Close()
	sock, group := filepath.Join(dir, "sock"), fmt.Sprintf("/skein-bench-%d", os.Getpid())
	cmd := exec.Command(path, "--data-root", dir+"/data", "--exec-root", dir+"/exec", "--pidfile", dir+"/pid", "-H", "unix://"+sock, "--bridge", "none",
		"--iptables=false", "--ip6tables=false", "--cgroup-parent", group+"/steps")
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(path)+":"+os.Getenv("PATH"))
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET}
	if err := cmd.Start(); err != nil {
		return nil, nil, err
	}
	stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		err := errors.Join(cgroup.KillTree(group), cgroup.RemoveTree(group))
		named, _ := filepath.Glob("/sys/fs/cgroup/*" + group) // runc makes them in systemd's hierarchy, too, which has no controller
		for _, g := range named {
			err = errors.Join(err, os.Remove(g+"/steps"), os.Remove(g))
		}
		if err != nil {
			fmt.Println("  left behind by dockerd:", err)
		}
	}
	if err := cgroup.Join(group+"/engine", cmd.Process.Pid); err != nil { // containerd and all that follows are in it, too
		stop()
		return nil, nil, err
	}
	e = &engine{name: "dockerd", socket: sock, http: overSocket(sock), cpu: func() time.Duration { return usage(groupPath("cpuacct", group)) }}
	for limit := time.Now().Add(upTime); ; time.Sleep(50 * time.Millisecond) {
		err := printDockerVersion(ctx, "unix://"+sock)
		if err == nil {
			return e, stop, nil
		}
		if ctx.Err() != nil || time.Now().After(limit) {
			stop()
			text, _ := os.ReadFile(log.Name())
			lines := strings.Split(strings.TrimSpace(string(text)), "\n")
			return nil, nil, fmt.Errorf("dockerd did not answer: %w: %s", err, lines[len(lines)-1])
		}
	}
}
