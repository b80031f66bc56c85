package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"skein/runtime/cgroup"
	"skein/runtime/layer"
)

const (
	pullRounds = 3
	pullLayers = 6
)

// puller is an engine that pulls and unpacks.
type puller struct {
	pid  int
	pull func(ctx context.Context, ref string) error
	cpu  func() time.Duration
}

// pulls measures pull and unpack of 18,000 files with 680 MB in six layers, in gzip and in zstd, and of one layer of 300,000 small files.
// It takes turns with a containerd that it starts on files of its own, where one is installed or named by -containerd.
// Both keep their files below SKEIN_DEV_DIR: on a file system that discards each deleted file at once, removing them takes minutes.
func (b *bench) pulls(ctx context.Context) error {
	if err := b.down(); err != nil { // each round has its own cluster
		return err
	}
	b.Cluster, b.apis, b.images = nil, nil, nil
	if version := versionOf(b.opts.containerd); version != "" {
		fmt.Println("  peer:", version)
	}
	files, err := newCorpus(ctx)
	if err != nil {
		return err
	}
	var gz, zs [pullLayers]packedLayer
	var small packedLayer
	var g errgroup.Group
	if !b.opts.usual {
		g.Go(func() (err error) { small, _, err = files.layer(0, 300_000, 16, 512); return err })
	}
	for i := range pullLayers {
		g.Go(func() (err error) { gz[i], zs[i], err = files.layer(i, 3000, 256, 256<<10); return err })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	rounds := min(pullRounds, b.opts.rounds)
	err = errors.Join(b.comparePulls(ctx, "gzip", rounds, gz[:]...), b.comparePulls(ctx, "zstd", rounds, zs[:]...))
	if b.opts.usual {
		return err
	}
	return errors.Join(err, b.comparePulls(ctx, "small-files", 1, small))
}

// pullRound lets a build pull once, and containerd unless theirs is nil. They are new, so that no earlier pull shows in their memory.
func (b *bench) pullRound(ctx context.Context, binary, name string, layers []packedLayer, ours, theirs *pullResult) (err error) {
	c := &bench{opts: b.opts, dir: b.dir}
	c.opts.binary = binary
	defer func() { err = errors.Join(err, c.down()) }()
	if err := c.up(ctx, 1, ours.workers); err != nil {
		return err
	}
	slices.Reverse(c.apis) // the last node pulls
	ref, srv, err := c.serveImage(layers...)
	if err != nil {
		return err
	}
	defer srv.Close()
	stop, err := c.record("pull-" + name)
	if err != nil {
		return err
	}
	err = ours.add(ctx, puller{pid: c.Nodes[ours.workers].PID, pull: c.pullChecked, cpu: c.cpu}, ref)
	if stop(); err != nil || theirs == nil {
		return err
	}
	other, stop, err := c.containerd(ctx)
	if other == nil {
		return err
	}
	defer stop()
	return theirs.add(ctx, *other, ref)
}

// comparePulls prints times and memory for one image.
func (b *bench) comparePulls(ctx context.Context, name string, rounds int, layers ...packedLayer) error {
	ours, old, theirs := pullResult{engine: "skein"}, pullResult{engine: "old skein"}, pullResult{engine: "containerd"}
	worker := pullResult{engine: "skein on a worker", workers: 1} // it has no Raft and no scheduler in its memory, like containerd
	if err := b.pullRound(ctx, b.opts.binary, name, layers, &worker, nil); err != nil {
		return fmt.Errorf("%s on a worker: %w", name, err)
	}
	var floor time.Duration
	for range rounds {
		took, err := decodeAlone(layers)
		if err == nil && b.opts.old != "" {
			err = b.pullRound(ctx, b.opts.old, name, layers, &old, nil)
		}
		if err == nil {
			err = b.pullRound(ctx, b.opts.binary, name, layers, &ours, &theirs)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		floor += took
	}
	size := int64(0)
	for _, l := range layers {
		size += l.Size
	}
	for _, r := range []pullResult{ours, worker, old, theirs} {
		if r.walls == nil {
			continue
		}
		row(fmt.Sprintf("pull %d MB, %s, %s", size/1e6, name, r.engine), r.walls, r.cpu)
		fmt.Printf("    peak memory %s, without mapped files %s\n", mib(r.peak), mib(r.anonymous))
	}
	if old.walls != nil {
		fmt.Printf("    CPU of old / new: %.2f\n", float64(old.cpu)/float64(ours.cpu))
	}
	if theirs.walls == nil {
		return nil
	}
	target(0.8).printTimes("  CPU of all rounds, over containerd's", ours.cpu, theirs.cpu)
	fmt.Printf("    decompression and digests alone, over containerd's CPU: %.2f\n", ratio(floor, theirs.cpu))
	return nil
}

// decodeAlone measures what no pull can leave out, on one goroutine and in memory: decompressing the layers, and both their digests.
func decodeAlone(layers []packedLayer) (time.Duration, error) {
	var took time.Duration
	for _, l := range layers {
		packed := bytes.NewReader(bytes.Join(l.parts, nil))
		begun := time.Now()
		z, err := layer.Decompress(io.TeeReader(packed, sha256.New()))
		if err != nil {
			return 0, err
		}
		_, err = io.Copy(sha256.New(), z)
		if err = errors.Join(err, z.Close()); err != nil {
			return 0, err
		}
		took += time.Since(begun)
	}
	return took, nil
}

// pullResult sums up the rounds of one engine.
type pullResult struct {
	engine          string
	workers         int // 0: the manager pulls; 1: its worker
	walls           []time.Duration
	cpu             time.Duration
	peak, anonymous int64
}

// add measures one pull.
func (r *pullResult) add(ctx context.Context, p puller, ref string) error {
	syscall.Sync() // nobody pays for what the one before left unwritten
	// The peak begins anew.
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.pid), []byte("5"), 0); err != nil {
		return err
	}
	before, begun := p.cpu(), time.Now()
	if err := p.pull(ctx, ref); err != nil {
		return err
	}
	r.walls, r.cpu = append(r.walls, time.Since(begun)), r.cpu+p.cpu()-before
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.pid))
	field := func(name string) (kib int64) {
		_, value, _ := strings.Cut(string(status), name)
		if err == nil {
			_, err = fmt.Sscan(value, &kib)
		}
		return kib << 10
	}
	peak := field("VmHWM:")
	r.peak, r.anonymous = max(r.peak, peak), max(r.anonymous, peak-field("RssFile:"))
	return err
}

// pullChecked also reports a pull that fails after the answer has begun.
func (b *bench) pullChecked(ctx context.Context, ref string) error {
	err := b.pull(ctx, ref)
	if err == nil {
		_, err = b.apis[0].ImageInspect(ctx, ref)
	}
	return err
}

// containerd starts the installed one, nil without it, on files of its own.
func (b *bench) containerd(ctx context.Context) (p *puller, stop func(), err error) {
	path, err := exec.LookPath(b.opts.containerd)
	ctr := filepath.Join(filepath.Dir(path), "ctr")
	if err == nil {
		_, err = os.Stat(ctr)
	}
	if err != nil {
		fmt.Println("  no containerd with its ctr to compare with: name one by -containerd")
		return nil, func() {}, nil
	}
	dir := filepath.Join(filepath.Dir(b.Nodes[0].StateDir), "containerd") // on the same file system
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, nil, err
	}
	config, sock, group := filepath.Join(dir, "config.toml"), filepath.Join(dir, "sock"), fmt.Sprintf("/skein-bench-%d", os.Getpid())
	if err := os.WriteFile(config, []byte("version = 2\ndisabled_plugins = [\"io.containerd.grpc.v1.cri\", \"io.containerd.nri.v1.nri\", \"io.containerd.internal.v1.opt\"]\n"), 0o600); err != nil {
		return nil, nil, err
	}
	cmd := exec.Command(path, "--config", config, "--root", dir+"/root", "--state", dir+"/state", "--address", sock)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if err := cmd.Start(); err != nil {
		return nil, nil, err
	}
	stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		if err := errors.Join(cgroup.KillTree(group), cgroup.RemoveTree(group), cgroup.RemoveEmpty(group)); err != nil {
			fmt.Println("  left behind by containerd:", err)
		}
	}
	if err := cgroup.Join(group+"/engine", cmd.Process.Pid); err != nil {
		stop()
		return nil, nil, err
	}
	ask := func(ctx context.Context, args ...string) error {
		out, err := exec.CommandContext(ctx, ctr, append([]string{"--address", sock, "--namespace", "bench"}, args...)...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("ctr %s: %w: %s", strings.Join(args, " "), err, out)
		}
		return nil
	}
	for limit := time.Now().Add(upTime); ; time.Sleep(50 * time.Millisecond) {
		err := ask(ctx, "version")
		if err == nil {
			break
		}
		if ctx.Err() != nil || time.Now().After(limit) {
			stop()
			return nil, nil, fmt.Errorf("containerd did not answer: %w", err)
		}
	}
	return &puller{
		pid:  cmd.Process.Pid,
		pull: func(ctx context.Context, ref string) error { return ask(ctx, "images", "pull", "--plain-http", ref) },
		cpu:  func() time.Duration { return usage(groupPath("cpuacct", group)) },
	}, stop, nil
}
