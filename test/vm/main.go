// Command vm boots a Linux kernel under QEMU and runs the node inside: on pure cgroup v2 and on a kernel that is not the host's.
//
//	mkdir DIR; .ci/packages DIR
//	go run ./test/vm --root DIR [--run REGEXP] [--unit ./runtime/cgroup,...]
//
// With --demo it runs "skein demo" with the remaining arguments instead of the checks. test/demo does that where it lacks privileges.
// The checks of the demo run only if they are named: --run '^demo '.
//
// With --arch arm64 on another host, DIR has the arm64 packages of a kernel and of busybox-static, and the host has qemu-system-arm and busybox. The checks that need the
// host's programs (CIFS, size limits) cannot pass then: add --run '^plain (exit|init|bridge)|^cluster' --timeout 20m.
//
// The release command leaves out the checks of NFS, CIFS, ipvlan and size limits: run them with --run '^drivers '. They need the host's
// samba, xfsprogs and e2fsprogs.
//
// The kernel and its modules are used from DIR. So are qemu and a static busybox if they are there; otherwise the host's
// are used. An initramfs is made of this program (init), the skein binary, busybox and the modules; the checks of checks.go run inside
// and print PASS, FAIL or SKIP lines, which decide the exit code. No network, and without --small or --demo no disk: everything of the guest is in its memory. With --unit the test binaries of packages run in the guest too. The same program is init, the checks and the host side.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"time"

	"skein/test/bench/netbench"
)

type config struct {
	arch, root, busybox, skein, run, unit, unitRun, accel string
	memory                                                int
	timeout                                               time.Duration
	verbose, small, icount, demo                          bool
	disk                                                  string // a file, with small or demo
	demoRequest                                           demoRequest
}

func main() {
	if os.Getpid() == 1 {
		guestInit()
		return
	}
	if len(os.Args) > 1 && os.Args[1] == "checks" {
		os.Exit(guestChecks())
	}
	if len(os.Args) > 2 && os.Args[1] == "in-leaf" {
		log.Fatal(execInLeaf(os.Args[2:]))
	}
	if len(os.Args) > 1 && os.Args[1] == "bench" {
		if err := netbench.Main(os.Args[2:]); err != nil {
			log.Fatal(err)
		}
		return
	}
	if len(os.Args) > 1 && os.Args[1] == "crypto-socket" {
		printCryptoSocket()
		return
	}
	if len(os.Args) > 1 && os.Args[1] == "short-server" {
		log.Fatal(shortServer())
	}
	if len(os.Args) > 2 && os.Args[1] == "short-client" {
		if err := shortClient(os.Args[2]); err != nil {
			log.Fatal(err)
		}
		return
	}
	var c config
	flag.BoolVar(&c.demo, "demo", false, "run skein demo with the remaining arguments instead of the checks")
	flag.BoolVar(&c.small, "small", false, "boot a machine with 1 GB of memory and a disk, and run the checks of small.go instead")
	flag.BoolVar(&c.icount, "icount", false, "give the guest one processor of 500 million instructions a second by its own clock, however slow the host is")
	flag.StringVar(&c.root, "root", os.Getenv("SKEIN_VM_ROOT"), "directory that .ci/packages has filled")
	flag.StringVar(&c.arch, "arch", runtime.GOARCH, "architecture of the guest: amd64 or arm64")
	flag.StringVar(&c.busybox, "busybox", "", "busybox, linked statically (default: that of --root, or else the host's)")
	flag.StringVar(&c.skein, "skein", "", "skein binary (default: built now)")
	flag.StringVar(&c.run, "run", "", "run only the checks that match")
	flag.StringVar(&c.unit, "unit", "", "comma separated packages whose tests run in the guest too, and in a container in it")
	flag.StringVar(&c.unitRun, "unit-run", "", "run only their tests that match")
	flag.StringVar(&c.accel, "accel", "tcg", "tcg, which works everywhere, kvm, or auto: kvm if it works")
	flag.IntVar(&c.memory, "memory", 3072, "MiB of memory of the guest")
	flag.DurationVar(&c.timeout, "timeout", 0, "time after which the guest is ended (default 8m, or 30m if the demo runs)")
	flag.BoolVar(&c.verbose, "v", false, "show all of the guest's console")
	flag.Parse()
	c.demoRequest.Args = flag.Args()
	os.Exit(runHost(c))
}

// runHost returns the exit code, after everything has been removed.
func runHost(c config) int {
	if c.timeout == 0 {
		c.timeout = 8 * time.Minute
		if c.runsDemo() {
			c.timeout = 30 * time.Minute
		}
	}

	interrupted, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	ctx, cancel := context.WithTimeout(interrupted, c.timeout)
	defer cancel()

	err := host(ctx, c, os.Stdout)
	var code demoExit
	switch {
	case err == nil:
		return 0
	case interrupted.Err() != nil:
		fmt.Fprintln(os.Stderr, "Interrupted. The virtual machine has been removed.")
		return 1
	case errors.As(err, &code): // The demo has said why.
		return int(code)
	default:
		fmt.Fprintln(os.Stderr, "vm:", err)
		return 1
	}
}

// host builds the guest, boots it and passes on what it says.
func host(ctx context.Context, c config, out io.Writer) error {
	if c.root == "" {
		return errors.New("--root: name the directory that .ci/packages has filled")
	}
	if _, ok := machines[c.arch]; !ok {
		return fmt.Errorf("--arch %q: want amd64 or arm64", c.arch)
	}
	kernels, err := filepath.Glob(filepath.Join(c.root, "boot/vmlinuz-*"))
	if err != nil || len(kernels) != 1 {
		return fmt.Errorf("want one %s/boot/vmlinuz-*, found %d", c.root, len(kernels))
	}
	if c.busybox == "" {
		c.busybox = c.defaultBusybox()
	}

	tmp, err := os.MkdirTemp("", "skein-vm-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	if c.small {
		c.memory = smallMemoryMiB
		c.disk = filepath.Join(tmp, "disk")
		if err := makeDisk(ctx, c.disk); err != nil {
			return err
		}
	}
	if c.demo {
		c.disk = filepath.Join(tmp, "disk")
		if c.demoRequest.Logs, err = prepareLogs(c.disk); err != nil {
			return err
		}
		defer os.Remove(c.demoRequest.Logs) // only if it is empty
	}

	initrd := filepath.Join(tmp, "initramfs")
	if err := build(ctx, c, tmp, initrd, strings.TrimPrefix(filepath.Base(kernels[0]), "vmlinuz-")); err != nil {
		return fmt.Errorf("build the guest: %w", err)
	}
	if c.demo {
		return watchDemo(ctx, c, kernels[0], initrd, out)
	}
	return watchChecks(ctx, c, kernels[0], initrd, out)
}

var verdict = regexp.MustCompile(`^(PASS|FAIL|SKIP|DONE|INFO) `)

// watchChecks boots the guest and passes on the results of its checks.
func watchChecks(ctx context.Context, c config, kernel, initrd string, out io.Writer) error {
	failed := 0
	err := boot(ctx, c, kernel, initrd, out, func(line string) {
		if strings.HasPrefix(line, "FAIL ") {
			failed++
		}
		if verdict.MatchString(line) || c.verbose || strings.HasPrefix(line, "    ") {
			fmt.Fprintln(out, line)
		}
	})
	if err == nil && failed > 0 {
		return fmt.Errorf("%d checks failed", failed)
	}
	return err
}
