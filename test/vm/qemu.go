package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// The first and the last line that the guest's init prints.
const (
	startLine = "START guest"
	endLine   = "DONE guest"
)

// kvmStartWait ends a guest that hangs, as it can under nested virtualization. With a working KVM it starts in a few seconds.
const kvmStartWait = 30 * time.Second

// fastKernel turns off what is costly to emulate. Above all, a kernel that distrusts the TSC asks an emulated device
// each time a program reads the clock.
const fastKernel = "tsc=reliable mitigations=off init_on_alloc=0 transparent_hugepage=madvise"

var errNotStarted = errors.New("the guest did not start")

// machines are what QEMU emulates for an architecture.
var machines = map[string]struct{ program, board, cpu, console string }{
	// On a newer processor, programs use AVX and "rep movsb", which are slower to emulate than what they replace.
	"amd64": {"qemu-system-x86_64", "pc", "Nehalem,rdrand=on,rdtscp=on", "ttyS0"},
	"arm64": {"qemu-system-aarch64", "virt,gic-version=max", "cortex-a72", "ttyAMA0"},
}

func qemu(ctx context.Context, c config, kernel, initrd string) *exec.Cmd {
	m := machines[c.arch]
	if c.accel == "kvm" {
		m.cpu = "host"
	}
	// By the real clock, the timers of three emulated managers leave no time for their work, and a busy host makes them miss deadlines.
	if c.accel == "tcg" && c.runsDemo() {
		c.icount = true
	}
	processors := "2"
	if c.icount {
		processors = "1" // With that clock they would only take turns.
	}

	args := []string{"-M", m.board, "-cpu", m.cpu, "-smp", processors, "-m", fmt.Sprint(c.memory), "-nographic", "-no-reboot", "-nodefaults", "-serial", "stdio", "-net", "none",
		"-kernel", kernel, "-initrd", initrd, "-append", "console=" + m.console + " quiet loglevel=4 panic=-1 random.trust_cpu=on " + fastKernel}
	args = append(args, "-accel", c.accel)
	if c.disk != "" {
		args = append(args, "-drive", "if=virtio,format=raw,cache=unsafe,file="+c.disk)
	}
	if c.arch != runtime.GOARCH || c.icount { // the clock counts instructions, so that slow emulation makes nothing time out
		args = append(args, "-icount", "shift=1")
	}

	program := m.program
	if launcher := filepath.Join(c.root, "launchers", m.program); exists(launcher) {
		program = launcher
		args = append(args, "-L", filepath.Join(c.root, "usr/share/qemu"), "-L", filepath.Join(c.root, "usr/share/seabios"))
	}

	cmd := exec.CommandContext(ctx, program, args...)
	// Ctrl-C reaches only this program, which then knows why QEMU has ended. QEMU never outlives it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	return cmd
}

// boot runs the guest to its end, and gives each line of its console to onLine.
func boot(ctx context.Context, c config, kernel, initrd string, out io.Writer, onLine func(string)) error {
	if c.accel != "auto" {
		return runQEMU(ctx, c, kernel, initrd, onLine)
	}

	// Only a boot shows whether KVM works: /dev/kvm can open and still fail. Without the device, QEMU exits at once.
	c.accel = "kvm"
	err := runQEMU(ctx, c, kernel, initrd, onLine)
	if !errors.Is(err, errNotStarted) || ctx.Err() != nil {
		return err
	}

	fmt.Fprintln(out, "QEMU cannot use /dev/kvm, so it emulates the processor. That takes a few minutes.\nThe times below are by the clock of that slow processor.")
	c.accel = "tcg"
	return runQEMU(ctx, c, kernel, initrd, onLine)
}

func runQEMU(ctx context.Context, c config, kernel, initrd string, onLine func(string)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	cmd := qemu(ctx, c, kernel, initrd)
	console, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}

	watchdog := time.AfterFunc(kvmStartWait, cancel)
	defer watchdog.Stop()
	if c.accel != "kvm" {
		watchdog.Stop()
	}

	var started, ended bool
	var last []string
	lines := bufio.NewScanner(console)
	lines.Buffer(make([]byte, 64<<10), 1<<20)
	for lines.Scan() {
		line := strings.TrimRight(lines.Text(), "\r")
		switch {
		case strings.Contains(line, startLine): // The firmware leaves escape codes in that line.
			started = true
			watchdog.Stop()
		case strings.HasPrefix(line, endLine):
			ended = true
		}
		onLine(line)

		last = append(last, line)
		last = last[max(0, len(last)-30):]
	}

	err = errors.Join(lines.Err(), cmd.Wait(), ctx.Err())
	switch {
	case !started:
		return fmt.Errorf("%w (%v):\n%s", errNotStarted, err, strings.Join(last, "\n"))
	case err != nil || !ended:
		return fmt.Errorf("the guest did not come to its end (%v); its last words:\n%s", err, strings.Join(last, "\n"))
	}
	return nil
}
