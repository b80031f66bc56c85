package cli_test

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"skein/manager/api/backup"
)

func TestBackup(t *testing.T) {
	env := []string{"DOCKER_HOST=unix://" + serve(t)}
	dir := t.TempDir()
	key := filepath.Join(dir, "recovery.key")
	made := skein(t, env, "swarm", "recovery-key", key)
	public := strings.TrimSpace(made.out)
	if made.code != 0 || !strings.HasPrefix(public, "age1") {
		t.Fatalf("recovery-key: %+v", made)
	}
	if st, err := os.Stat(key); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("the key's file: %v, %v", st, err)
	}
	if again := skein(t, env, "swarm", "recovery-key", key); again.code == 0 {
		t.Error("a key was written over")
	}

	backups := filepath.Join(dir, "of [one] cluster")
	if err := os.Mkdir(backups, 0o700); err != nil {
		t.Fatal(err)
	}
	names := func() (out []string) {
		list, err := os.ReadDir(backups)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range list {
			out = append(out, e.Name())
		}
		return out
	}
	old := time.Now().Add(-2 * time.Hour)
	for _, name := range []string{"notes.txt", "skein-20200101T000000.000Z.backup", "skein-20210101T000000.000Z.backup", ".skein-backup-1"} {
		path := filepath.Join(backups, name)
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, old, old); err != nil {
			t.Fatal(err)
		}
	}
	if r := skein(t, env, "swarm", "backup", "--recovery-key", key, "--keep", "2", backups); r.code != 0 { // the public half is found in the file
		t.Fatalf("backup: %+v", r)
	}
	left := names()
	if len(left) != 3 || left[0] != "notes.txt" || left[1] != "skein-20210101T000000.000Z.backup" {
		t.Errorf("in the directory: %q", left)
	}
	if b, err := os.ReadFile(filepath.Join(backups, left[len(left)-1])); err != nil || string(b) != public { // the fake writes the key that it was asked for
		t.Errorf("the backup: %q, %v", b, err)
	}

	whole := filepath.Join(dir, "whole.backup")
	if err := os.WriteFile(whole, sealed(t, public), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := skein(t, env, "swarm", "restore", "--recovery-key", key, whole); r.code != 0 || !strings.Contains(r.out, "as it was on 2026-11-21 08:30:00 UTC") {
		t.Errorf("restore: %+v", r)
	}

	file := filepath.Join(dir, "file")
	for want, args := range map[string][]string{
		"make one with \"skein swarm recovery-key FILE\"": {"backup", file},
		"this is no recovery key":                         {"backup", "--recovery-key", "age1x", file},
		"need a directory":                                {"backup", "--recovery-key", public, "--every", "1h", file},
		"--every must be 1m or more":                      {"backup", "--recovery-key", public, "--every", "1s", backups},
		"name the file of the recovery key":               {"restore", file},
		"no backup of a cluster":                          {"restore", "--recovery-key", key, key},
	} {
		if r := skein(t, env, append([]string{"swarm"}, args...)...); r.code == 0 || !strings.Contains(r.out, want) {
			t.Errorf("%v: %+v, want %q", args, r, want)
		}
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("a failed backup left a file")
	}
}

// sealed is a backup that the fake daemon takes.
func sealed(t *testing.T, public string) []byte {
	t.Helper()
	var b bytes.Buffer
	w, err := backup.Seal(&b, public)
	if err == nil {
		_, err = io.WriteString(w, public)
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestBackupEvery: the first backup is made at once, and a signal ends the waiting without an error.
func TestBackupEvery(t *testing.T) {
	dir := t.TempDir()
	_, public, err := backup.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "swarm", "backup", "--recovery-key", public, "--every", "24h", dir)
	cmd.Env = []string{"SKEIN_TEST_MAIN=1", "HOME=" + t.TempDir(), "DOCKER_HOST=unix://" + serve(t)}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil || !strings.HasPrefix(line, dir) {
		t.Errorf("it says %q, %v", line, err)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("after a signal: %v", err)
	}
}
