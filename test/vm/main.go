// Command vm boots a Linux kernel under QEMU and runs the node inside: on pure cgroup v2 and on a kernel that is not the host's.
//
//	apt-get install qemu-system-x86 busybox-static apparmor samba xfsprogs e2fsprogs
//	apt-get download linux-image-6.1.0-NN-cloud-amd64
//	dpkg -x linux-image-*.deb DIR
//	go run ./test/vm --root DIR [--run REGEXP] [--unit ./runtime/cgroup,...]
//
// With --arch arm64, DIR has the arm64 packages of a kernel and of busybox-static, and the host has qemu-system-arm. The checks that need the
// host's programs (CIFS, size limits) cannot pass then: add --run '^plain (exit|init|bridge)|^cluster' --timeout 20m.
//
// The release command leaves out the checks of NFS, CIFS, ipvlan and size limits: run them with --run '^drivers '.
//
// The kernel and its modules are used from DIR. So are qemu and its libraries when their packages were extracted there; otherwise the host's
// is used. A busybox that is linked statically comes from the host. An initramfs is made of this program (init), the skein binary, busybox and the modules; the checks of checks.go run inside
// and print PASS, FAIL or SKIP lines, which decide the exit code. No network, and without --small no disk: everything of the guest is in its memory. With --unit the test binaries of packages run in the guest too. The same program is init, the checks and the host side.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"skein/test/bench/netbench"
)

type config struct {
	arch, root, busybox, skein, run, unit, unitRun, accel string
	memory                                                int
	timeout                                               time.Duration
	verbose, small, icount                                bool
	disk                                                  string // a file, with small
}

func main() {
	if os.Getpid() == 1 {
		guestInit()
		return
	}
	if len(os.Args) > 1 && os.Args[1] == "checks" {
		os.Exit(guestChecks())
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
	flag.BoolVar(&c.small, "small", false, "boot a machine with 1 GB of memory and a disk, and run the checks of small.go instead")
	flag.BoolVar(&c.icount, "icount", false, "give the guest one processor of 500 million instructions a second by its own clock, however slow the host is")
	flag.StringVar(&c.root, "root", os.Getenv("SKEIN_VM_ROOT"), "directory with the extracted package of a kernel, and of qemu unless it is installed")
	flag.StringVar(&c.arch, "arch", "amd64", "architecture of the guest: amd64 or arm64")
	flag.StringVar(&c.busybox, "busybox", "/usr/bin/busybox", "busybox, linked statically")
	flag.StringVar(&c.skein, "skein", "", "skein binary (default: built now)")
	flag.StringVar(&c.run, "run", "", "run only the checks that match")
	flag.StringVar(&c.unit, "unit", "", "comma separated packages whose tests run in the guest too")
	flag.StringVar(&c.unitRun, "unit-run", "", "run only their tests that match")
	flag.StringVar(&c.accel, "accel", "tcg", "tcg, which works everywhere, or kvm")
	flag.IntVar(&c.memory, "memory", 3072, "MiB of memory of the guest")
	flag.DurationVar(&c.timeout, "timeout", 8*time.Minute, "time after which the guest is ended")
	flag.BoolVar(&c.verbose, "v", false, "show all of the guest's console")
	flag.Parse()
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	if err := host(ctx, c, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "vm:", err)
		os.Exit(1)
	}
}

// host builds the guest, boots it and passes on what it says.
func host(ctx context.Context, c config, out io.Writer) error {
	if c.root == "" {
		return errors.New("--root: name the directory into which the package of a kernel was extracted")
	}
	if _, ok := machines[c.arch]; !ok {
		return fmt.Errorf("--arch %q: want amd64 or arm64", c.arch)
	}
	kernels, err := filepath.Glob(filepath.Join(c.root, "boot/vmlinuz-*"))
	if err != nil || len(kernels) != 1 {
		return fmt.Errorf("want one %s/boot/vmlinuz-*, found %d", c.root, len(kernels))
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
	initrd := filepath.Join(tmp, "initramfs")
	if err := build(ctx, c, tmp, initrd, strings.TrimPrefix(filepath.Base(kernels[0]), "vmlinuz-")); err != nil {
		return fmt.Errorf("build the guest: %w", err)
	}
	return boot(ctx, c, kernels[0], initrd, out)
}

// machines are what QEMU emulates for an architecture.
var machines = map[string]struct{ program, board, cpu, console string }{
	"amd64": {"qemu-system-x86_64", "pc", "max", "ttyS0"},
	"arm64": {"qemu-system-aarch64", "virt", "cortex-a72", "ttyAMA0"},
}

func qemu(ctx context.Context, c config, kernel, initrd string) *exec.Cmd {
	m := machines[c.arch]
	processors := "2"
	if c.icount {
		processors = "1" // With that clock they would only take turns.
	}
	args := []string{"-M", m.board, "-cpu", m.cpu, "-smp", processors, "-m", fmt.Sprint(c.memory), "-nographic", "-no-reboot", "-nodefaults", "-serial", "stdio", "-net", "none",
		"-kernel", kernel, "-initrd", initrd, "-append", "console=" + m.console + " quiet loglevel=4 panic=-1 random.trust_cpu=on"}
	args = append(args, "-accel", c.accel)
	if c.small {
		args = append(args, "-drive", "if=virtio,format=raw,cache=unsafe,file="+c.disk)
	}
	if c.arch != runtime.GOARCH || c.icount { // the clock counts instructions, so that slow emulation makes nothing time out
		args = append(args, "-icount", "shift=1")
	}
	program := filepath.Join(c.root, "usr/bin", m.program)
	if _, err := os.Stat(program); err != nil {
		cmd := exec.CommandContext(ctx, m.program, args...)
		cmd.Stderr = os.Stderr
		return cmd
	}
	for _, d := range []string{"usr/share/qemu", "usr/share/seabios"} {
		args = append(args, "-L", filepath.Join(c.root, d))
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "LD_LIBRARY_PATH="+filepath.Join(c.root, "usr/lib/x86_64-linux-gnu")+":"+filepath.Join(c.root, "lib/x86_64-linux-gnu"))
	cmd.Stderr = os.Stderr
	return cmd
}

var verdict = regexp.MustCompile(`^(PASS|FAIL|SKIP|DONE|INFO) `)

func boot(ctx context.Context, c config, kernel, initrd string, out io.Writer) error {
	cmd := qemu(ctx, c, kernel, initrd)
	console, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	failed, done := 0, false
	last := []string{}
	sc := bufio.NewScanner(console)
	sc.Buffer(make([]byte, 64<<10), 1<<20)
	for sc.Scan() {
		line := strings.TrimRight(sc.Text(), "\r")
		known := verdict.MatchString(line)
		switch {
		case strings.HasPrefix(line, "FAIL "):
			failed++
		case strings.HasPrefix(line, "DONE "):
			done = true
		}
		if known || c.verbose || strings.HasPrefix(line, "    ") {
			fmt.Fprintln(out, line)
		}
		if last = append(last, line); len(last) > 30 {
			last = last[1:]
		}
	}
	if err := errors.Join(sc.Err(), cmd.Wait()); err != nil || !done {
		return fmt.Errorf("the guest did not come to its end (%v); its last words:\n%s", err, strings.Join(last, "\n"))
	}
	if failed > 0 {
		return fmt.Errorf("%d checks failed", failed)
	}
	return nil
}
