package files

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"skein/runtime"
	"skein/runtime/reason"
)

func TestExplainMissingCommand(t *testing.T) {
	image, bound := t.TempDir(), t.TempDir()
	write := func(dir, name, content string) error {
		return os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700)
	}
	err := errors.Join(
		write(image, "crlf.sh", "#!/bin/sh\r\necho\r\n"),
		write(image, "bash.sh", "#! /bin/bash -e\n"),
		write(image, "binary", "\x7fELF"),
		write(bound, "run.sh", "#!/bin/ash\r\n"),
		os.Symlink(filepath.Join(bound, "run.sh"), filepath.Join(image, "outside")),
		unix.Mkfifo(filepath.Join(image, "pipe"), 0o700),
	)
	if err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]string{
		"/crlf.sh": "/bin/sh\r",
		"crlf.sh":  "/bin/sh\r",
		"/bash.sh": "/bin/bash",
		"./run.sh": "/bin/ash\r",
		"/single":  "/bin/ash\r",
		"/binary":  "",
		"/absent":  "",
		"/outside": "",
		"/pipe":    "",
	} {
		cfg := runtime.Config{Rootfs: []runtime.Mount{{Type: "bind", Source: image}}, Spec: &specs.Spec{
			Process: &specs.Process{Args: []string{command}, Cwd: "/app", Env: []string{"PATH=/bin:/"}},
			Mounts:  []specs.Mount{{Source: bound, Destination: "/app"}, {Source: filepath.Join(bound, "run.sh"), Destination: "/single"}},
		}}
		got := reason.Of(ExplainMissingCommand(cfg, reason.CommandNotFound.Mark(os.ErrNotExist)))
		if got != reason.CommandNotFound.About(want) {
			t.Errorf("%s: %q, want the interpreter %q", command, got, want)
		}
	}
}
