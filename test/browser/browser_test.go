// Package browser has Chromium use the web page on a real cluster. The steps are in page.mjs, team.mjs and day.mjs.
package browser

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"debug/elf"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"skein/test/lib/lab"
	"skein/test/lib/tier"
)

func TestMain(m *testing.M) {
	tier.SkipLater(m, "test/browser")
	os.Exit(lab.Main(m))
}

func TestPage(t *testing.T) { walk(t, "page.mjs") }

func TestTeam(t *testing.T) { walk(t, "team.mjs", "CERTIFICATE="+certificate(t, "skein.test")) }

// certificate returns a file that has the key too.
func certificate(t *testing.T, host string) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: host}, DNSNames: []string{host}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 3, 0)}
	leafDER, noLeaf := x509.CreateCertificate(rand.Reader, leaf, leaf, key.Public(), key)
	keyDER, noKey := x509.MarshalPKCS8PrivateKey(key)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leafDER}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})...)
	name := filepath.Join(t.TempDir(), "page.pem")
	if err := errors.Join(noLeaf, noKey, os.WriteFile(name, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	return name
}

// walk runs a script on a cluster of a manager and two workers.
func walk(t *testing.T, script string, env ...string) {
	lab.NeedRoot(t)
	chromium, busybox, err := findTools()
	if err != nil {
		t.Skipf(`needs Node.js, Debian's chromium and busybox-static, and "npm ci" in test/browser: %v`, err)
	}
	scripts, _ := filepath.Glob("*.mjs")
	for _, name := range append(scripts, "testdata/compose.yaml", "testdata/team.yaml", "testdata/notes.yaml") {
		_, _ = os.Stat(name) // go test drops a cached result when a file that the test has looked at changes
	}
	here, _ := os.Getwd()
	cluster := fmt.Sprintf("b%05x", crc32.ChecksumIEEE([]byte(here+script))>>12) // checkouts can test at once
	l := lab.New(t, cluster, 1, 2)
	nodes, _ := json.Marshal(l.Nodes) // plain data

	// Each step fails by itself when it has waited too long. A whole walk takes five times as long beside other clusters, so it is ended
	// only in time to show its output.
	ctx := t.Context()
	if deadline, hasDeadline := t.Deadline(); hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-time.Minute))
		defer cancel()
	}

	// Chromium drops its requests when an interface comes or goes, as those of other tests do. In a namespace of its own it has loopback alone.
	cmd := exec.CommandContext(ctx, "sh", "-c", `"$BUSYBOX" ip link set lo up && exec node `+script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Minute
	cmd.Env = append(append(os.Environ(), env...),
		"SKEIN="+l.Binary, "SKEIN_HOST="+l.Nodes[0].Socket, "WORKER_HOST="+l.Nodes[2].Socket, "CHROMIUM="+chromium, "BUSYBOX="+busybox,
		"PULL_IMAGE="+l.Image("v1"), "SCRATCH="+t.TempDir(), "CLUSTER="+cluster, "NODES="+string(nodes))
	cmd.Env = append(cmd.Env, serveBucket(t, l)...)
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
