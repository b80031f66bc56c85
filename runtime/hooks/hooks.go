// Package hooks runs the OCI hooks of a supervisor's container between its creation and its start. GPU drivers need them for the links and the
// cache of their libraries.
//
// The container has entered its root by then. So hooks run in a mount namespace of their own, with the host's programs and a copy of the
// container's mounts at the root path: files that they write reach the container, what they mount does not.
package hooks

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"skein/runtime"
	"skein/runtime/errkind"
	"skein/runtime/rootfs"
)

// defaultTimeout bounds a hook that has no timeout of its own.
const defaultTimeout = time.Minute

// Create is Supervisor.Create for a container that may have hooks. The parent of its root path serves as their bundle. After an error the
// caller deletes the container.
func Create(ctx context.Context, sup runtime.Supervisor, cfg runtime.Config) error {
	h := cfg.Spec.Hooks
	if h == nil {
		return sup.Create(ctx, cfg)
	}
	if len(h.StartContainer)+len(h.Poststart)+len(h.Poststop) > 0 {
		return errkind.NotBuilt("startContainer, poststart and poststop hooks are not supported: remove them from the device's CDI file")
	}
	spec := *cfg.Spec
	spec.Hooks, cfg.Spec = nil, &spec
	if err := sup.Create(ctx, cfg); err != nil {
		return err
	}
	pid, pidfd, err := openProcess(ctx, sup, cfg.ID)
	if err != nil {
		return fmt.Errorf("run hooks: %w", err)
	}
	defer unix.Close(pidfd)
	state := specs.State{Version: specs.Version, ID: cfg.ID, Status: specs.StateCreating, Pid: pid, Bundle: filepath.Dir(spec.Root.Path)}
	config, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	file := filepath.Join(state.Bundle, "config.json")
	defer os.Remove(file)
	if err := os.WriteFile(file, config, 0o600); err != nil {
		return err
	}
	return rootfs.WithRootOf(pidfd, spec.Root.Path, func() error {
		//lint:ignore SA1019 CDI files still have prestart hooks
		if err := runAll(ctx, slices.Concat(h.Prestart, h.CreateRuntime), state); err != nil {
			return err
		}
		if err := unix.Setns(pidfd, unix.CLONE_NEWNET|unix.CLONE_NEWIPC|unix.CLONE_NEWUTS); err != nil {
			return fmt.Errorf("run hooks: join the container's namespaces: %w", err)
		}
		return runAll(ctx, h.CreateContainer, state)
	})
}

func openProcess(ctx context.Context, sup runtime.Supervisor, id string) (pid, pidfd int, err error) {
	st, err := sup.State(ctx, id)
	if err != nil {
		return 0, -1, err
	}
	if pidfd, err = unix.PidfdOpen(st.Pid, 0); err != nil {
		return 0, -1, err
	}
	// The number was the container's when it was opened if it still is.
	if now, err := sup.State(ctx, id); err != nil || now.Status != runtime.Created {
		unix.Close(pidfd)
		return 0, -1, errors.Join(errors.New("the container's process has ended"), err)
	}
	return st.Pid, pidfd, nil
}

func runAll(ctx context.Context, list []specs.Hook, state specs.State) error {
	for _, h := range list {
		if err := run(ctx, h, state); err != nil {
			return fmt.Errorf("hook %s: %w", h.Path, err)
		}
	}
	return nil
}

func run(ctx context.Context, h specs.Hook, state specs.State) error {
	timeout := defaultTimeout
	if h.Timeout != nil {
		timeout = time.Duration(*h.Timeout) * time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	input, err := json.Marshal(state)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, h.Path)
	cmd.Args, cmd.Env, cmd.Dir, cmd.Stdin = h.Args, append([]string{}, h.Env...), state.Bundle, bytes.NewReader(input)
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setpgid: true}, 10*time.Second
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	_, err = cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return fmt.Errorf("%w: %.1000s", cmp.Or(ctx.Err(), err), bytes.TrimSpace(exit.Stderr))
	}
	return err
}
