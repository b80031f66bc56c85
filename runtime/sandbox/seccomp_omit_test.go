package sandbox

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/opencontainers/runtime-spec/specs-go"
)

func TestOmitDefaultSeccomp(t *testing.T) {
	for name, change := range map[string]func(*specs.Spec){
		"default":            func(*specs.Spec) {},
		"none":               func(s *specs.Spec) { s.Linux.Seccomp = nil },
		"fewer rules":        func(s *specs.Spec) { s.Linux.Seccomp.Syscalls = s.Linux.Seccomp.Syscalls[:1] },
		"other action":       func(s *specs.Spec) { s.Linux.Seccomp.DefaultAction = specs.ActTrace },
		"other capabilities": func(s *specs.Spec) { s.Process.Capabilities.Bounding = KnownCaps() },
		"no capabilities":    func(s *specs.Spec) { s.Process.Capabilities = nil },
	} {
		spec := DefaultSpec()
		change(spec)
		want, _ := json.Marshal(spec)
		sent := OmitDefaultSeccomp(spec)
		if kept, _ := json.Marshal(spec); !bytes.Equal(kept, want) {
			t.Errorf("%s: the caller's spec has changed", name)
		}
		if _, err := CompileSeccomp(sent.Linux.Seccomp); (err != nil) != (name == "default") {
			t.Errorf("%s: an omitted profile must be refused, and only that: %v", name, err)
		}
		RestoreDefaultSeccomp(sent)
		if got, _ := json.Marshal(sent); !bytes.Equal(got, want) {
			t.Errorf("%s: restored\n%s\nwant\n%s", name, got, want)
		}
	}
}
