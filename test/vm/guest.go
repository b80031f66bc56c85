package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// guestInit is the guest's first process: it leaves the initial root, which cannot be a container's parent, for a bind mount of it, mounts what a
// distribution mounts, starts the checks, reaps orphans and turns the machine off.
func guestInit() {
	fmt.Println(startLine)
	err := prepare()
	if err == nil {
		err = superviseChecks()
	}
	if err != nil {
		fmt.Println("FAIL guest:", err)
	}
	fmt.Println(endLine)
	unix.Sync()
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF)
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART)
}

func prepare() error {
	if err := os.Mkdir("/new", 0o755); err != nil {
		return err
	}
	// The initial root is a tmpfs already. A second mount of it saves copying its files, which is slow under emulation.
	if err := unix.Mount("/", "/new", "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("bind the initial root: %w", err)
	}
	if err := unix.Mount("", "/new", "", unix.MS_REMOUNT, "size=80%"); err != nil {
		return fmt.Errorf("enlarge the root: %w", err)
	}
	if err := os.Chmod("/new", 0o755); err != nil {
		return err
	}
	if err := errors.Join(os.Chdir("/new"), unix.Mount(".", "/", "", unix.MS_MOVE, ""), unix.Chroot("."), os.Chdir("/")); err != nil {
		return fmt.Errorf("switch root: %w", err)
	}
	for _, m := range []struct{ typ, dir, opts string }{{"proc", "/proc", ""}, {"sysfs", "/sys", ""}, {"devtmpfs", "/dev", ""}, {"devpts", "/dev/pts", "gid=5,mode=620,ptmxmode=666"},
		{"tmpfs", "/dev/shm", ""}, {"tmpfs", "/run", ""}, {"tmpfs", "/tmp", ""}, {"cgroup2", "/sys/fs/cgroup", "nsdelegate"}, {"bpf", "/sys/fs/bpf", ""}, {"securityfs", "/sys/kernel/security", ""}} {
		_ = os.MkdirAll(m.dir, 0o755)
		if err := unix.Mount(m.typ, m.dir, m.typ, 0, m.opts); err != nil {
			return fmt.Errorf("mount %s: %w", m.dir, err)
		}
	}
	if err := unix.Mount("", "/", "", unix.MS_SHARED|unix.MS_REC, ""); err != nil { // as systemd does
		return err
	}
	os.Setenv("PATH", "/bin:/sbin:/usr/bin:/usr/sbin")
	os.Setenv("HOME", "/root")
	if b, err := exec.Command("/bin/busybox", "--install", "-s").CombinedOutput(); err != nil {
		return fmt.Errorf("install busybox: %w\n%s", err, b)
	}
	if b, err := exec.Command("/bin/busybox", "ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		return fmt.Errorf("lo: %w\n%s", err, b)
	}
	return unix.Sethostname([]byte("vm"))
}

func superviseChecks() error {
	runtime.LockOSThread()
	p, err := os.StartProcess("/init", []string{"/init", "checks"}, &os.ProcAttr{Env: os.Environ(), Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}})
	if err != nil {
		return err
	}
	for {
		var ws unix.WaitStatus
		pid, err := unix.Wait4(-1, &ws, 0, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return err
		}
		if pid == p.Pid {
			return nil
		}
	}
}

// guest is what a check works with.
type guest struct {
	socket string // of the daemon that is asked
	daemon *exec.Cmd
	notes  []string
}

func (g *guest) note(format string, a ...any) { g.notes = append(g.notes, fmt.Sprintf(format, a...)) }

type check struct {
	name string
	run  func(*guest) error
}

// guestChecks runs the checks in order, each with the state that the earlier ones left.
func guestChecks() int {
	if exists(demoRequestFile) {
		if err := guestDemo(); err != nil {
			fmt.Println("FAIL demo:", err)
			return 1
		}
		return 0
	}

	only, err := regexp.Compile(read("/etc/vm-run"))
	if err != nil {
		fmt.Println("FAIL run:", err)
		return 1
	}
	rel, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	fmt.Printf("INFO kernel %s on %s\n", strings.TrimSpace(string(rel)), runtime.GOARCH)
	g := &guest{socket: "/run/skein/skein.sock"}
	for _, c := range append(checks(), unitChecks("unit ", unitOnHost)...) {
		if !only.MatchString(c.name) && !strings.HasPrefix(c.name, "setup") && !strings.HasSuffix(c.name, " end") {
			continue
		}
		start := time.Now()
		g.notes = nil
		err := c.run(g)
		result := "PASS"
		switch {
		case err != nil && (strings.Contains(err.Error(), "is not built yet") || strings.Contains(err.Error(), "not supported by this version")):
			result = "SKIP"
		case err != nil:
			result = "FAIL"
		}
		fmt.Printf("%s %s %.1fs %s\n", result, c.name, time.Since(start).Seconds(), strings.Join(g.notes, "; "))
		if err != nil {
			fmt.Println("    " + strings.ReplaceAll(err.Error(), "\n", "\n    "))
		}
	}
	return 0
}

// brief keeps of a test's output what is not about success.
func brief(s string) string {
	var keep []string
	for _, l := range strings.Split(s, "\n") {
		if !strings.HasPrefix(strings.TrimSpace(l), "=== ") && !strings.HasPrefix(strings.TrimSpace(l), "--- PASS") {
			keep = append(keep, l)
		}
	}
	return strings.Join(keep[max(0, len(keep)-80):], "\n")
}

// command runs a program and returns what it printed and its exit code.
func command(timeout time.Duration, name string, args ...string) (string, int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.WaitDelay = 2 * time.Second
	b, err := cmd.CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && ctx.Err() == nil {
		return string(b), exit.ExitCode(), nil
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), ctx.Err(), b)
	}
	return string(b), 0, err
}

// sk runs skein against the daemon; want is the exit code that it must have.
func (g *guest) sk(want int, args ...string) (string, error) {
	out, code, err := command(60*time.Second, "/bin/skein", append([]string{"-H", "unix://" + g.socket}, args...)...)
	if err == nil && code != want {
		err = fmt.Errorf("skein %s: exit %d, want %d\n%s", strings.Join(args, " "), code, want, out)
	}
	return strings.TrimSpace(out), err
}

// until asks again until cond holds: for what no event tells about.
func until(d time.Duration, what string, cond func() bool) error {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if cond() {
			return nil
		}
	}
	return fmt.Errorf("%s: not within %s", what, d)
}

func read(elem ...string) string {
	b, err := os.ReadFile(filepath.Join(elem...))
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(b))
}

// expect compares what is with what should be.
func expect(pairs ...string) error {
	var errs []error
	for i := 0; i+2 < len(pairs)+0; i += 3 {
		if pairs[i+1] != pairs[i+2] {
			errs = append(errs, fmt.Errorf("%s: %q, want %q", pairs[i], pairs[i+1], pairs[i+2]))
		}
	}
	return errors.Join(errs...)
}

// startDaemon runs a daemon, in the given group when one is named, and waits until it answers.
func (g *guest) startDaemon(group string, args ...string) error {
	logFile, err := os.OpenFile("/tmp/daemon.log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer logFile.Close()
	cmd := exec.Command("/bin/skein", append([]string{"daemon"}, args...)...)
	cmd.Stdout, cmd.Stderr = logFile, logFile
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if group != "" {
		d, err := os.Open(group)
		if err != nil {
			return err
		}
		defer d.Close()
		cmd.SysProcAttr.UseCgroupFD, cmd.SysProcAttr.CgroupFD = true, int(d.Fd())
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	g.daemon = cmd
	if err := until(60*time.Second, "daemon", func() bool { _, err := g.sk(0, "version"); return err == nil }); err != nil {
		return fmt.Errorf("%w\n%s\n%s", err, tail("/tmp/daemon.log", 20), tail("/var/lib/skein/supervisor/supervisor.log", 20))
	}
	return nil
}

func tail(file string, n int) string {
	l := strings.Split(read(file), "\n")
	return strings.Join(l[max(0, len(l)-n):], "\n")
}
