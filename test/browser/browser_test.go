// Package browser has Chromium use the web page on a real cluster. The steps are in page.mjs.
package browser

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"skein/test/lab"
)

func TestMain(m *testing.M) { os.Exit(lab.Main(m)) }

func TestPage(t *testing.T) {
	lab.NeedRoot(t)
	chromium, busybox, err := findTools()
	if err != nil {
		t.Skipf(`needs Node.js, Debian's chromium and busybox-static, and "npm ci" in test/browser: %v`, err)
	}
	scripts, _ := filepath.Glob("*.mjs")
	for _, name := range append(scripts, "testdata/compose.yaml") {
		_, _ = os.Stat(name) // go test drops a cached result when a file that the test has looked at changes
	}
	here, _ := os.Getwd()
	l := lab.New(t, fmt.Sprintf("b%05x", crc32.ChecksumIEEE([]byte(here))>>12), 1, 2) // checkouts can test at once
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	// Chromium drops its requests when an interface comes or goes, as those of other tests do. In a namespace of its own it has loopback alone.
	cmd := exec.CommandContext(ctx, "sh", "-c", `"$BUSYBOX" ip link set lo up && exec node page.mjs`)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Minute
	cmd.Env = append(os.Environ(),
		"SKEIN="+l.Binary, "SKEIN_HOST="+l.Nodes[0].Socket, "WORKER_HOST="+l.Nodes[2].Socket, "CHROMIUM="+chromium, "BUSYBOX="+busybox,
		"PULL_IMAGE="+l.Image("v1"), "SCRATCH="+t.TempDir())
	out, err := cmd.CombinedOutput()
	if t.Logf("\n%s", out); err != nil {
		t.Fatal(err)
	}
}

func findTools() (chromium, busybox string, err error) {
	_, noNode := exec.LookPath("node")
	_, noModules := os.Stat("node_modules/playwright-core")
	chromium, noChromium := exec.LookPath("chromium")
	busybox, noBusybox := exec.LookPath("busybox")
	if err := errors.Join(noNode, noModules, noChromium, noBusybox); err != nil {
		return "", "", err
	}
	program, err := elf.Open(busybox)
	if err != nil {
		return "", "", err
	}
	defer program.Close()
	if program.Section(".interp") != nil {
		return "", "", fmt.Errorf("%s is not static", busybox)
	}
	return chromium, busybox, nil
}
