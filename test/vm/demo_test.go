package main

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// TestWatchDemo has a script in place of QEMU.
func TestWatchDemo(t *testing.T) {
	const (
		passes = `printf '\033cSTART guest\r\nnoise\r\nDEMO a step\r\nEXIT 0\r\nDONE guest\r\n'`
		fails  = `echo why >daemon.log; tar -cf disk daemon.log; printf 'START guest\nEXIT 3\nDONE guest\n'`
	)
	tests := []struct {
		name         string
		kvm, tcg     string
		wantEmulated bool
		wantError    string
		wantCode     demoExit
	}{
		{name: "KVM works", kvm: passes},
		{name: "KVM does not start", kvm: "echo noise >&2; exit 1", tcg: passes, wantEmulated: true},
		{name: "neither starts", kvm: "exit 1", tcg: "echo no memory >&2; exit 1", wantEmulated: true, wantError: "no memory"},
		{name: "a failed demo is not repeated", kvm: fails, tcg: passes, wantError: "exited with 3", wantCode: 3},
		{name: "the guest crashes", kvm: "echo START guest; echo panic", tcg: passes, wantError: "panic"},
		{name: "the demo never ran", kvm: "echo START guest; echo DONE guest", wantError: "without the demo's exit code"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			c := config{arch: runtime.GOARCH, root: ".", accel: "auto", disk: "disk", demoRequest: demoRequest{Logs: t.TempDir()}}
			launcher := "#!/bin/sh\ncase $* in *'-accel kvm'*) " + test.kvm + " ;; *) " + test.tcg + " ;; esac\n"
			if err := os.Mkdir("launchers", 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join("launchers", machines[c.arch].program), []byte(launcher), 0o755); err != nil {
				t.Fatal(err)
			}

			var out strings.Builder
			err := watchDemo(t.Context(), c, "kernel", "initrd", &out)
			output := out.String()

			if strings.Contains(output, "emulates") != test.wantEmulated || strings.Contains(output, "noise") {
				t.Errorf("got %q, want no noise, and emulation: %v", output, test.wantEmulated)
			}
			if test.wantError == "" {
				if err != nil || !strings.HasSuffix(output, "\na step\n") {
					t.Errorf("got %q and %v, want the demo's step", output, err)
				}
				return
			}

			if err == nil || !strings.Contains(err.Error(), test.wantError) {
				t.Errorf("got %v, want an error with %q", err, test.wantError)
			}
			if test.wantCode != 0 {
				log := read(c.demoRequest.Logs, "daemon.log")
				if !errors.Is(err, test.wantCode) || log != "why" {
					t.Errorf("got %v and the log %q, want the demo's exit code and log", err, log)
				}
			}
		})
	}
}
