package stack

import (
	"os/exec"
	"strings"
	"testing"
)

func TestSeveralFilesAreNamed(t *testing.T) {
	const (
		override = "cp compose.yaml compose.override.yaml; "
		ignored  = override + "git init -q; echo '*.override.yaml' >.gitignore; "
		both     = "compose.yaml, compose.override.yaml"
	)
	tests := []struct {
		name, setup       string
		files             []string
		quiet, withoutGit bool
		named, warned     string
	}{
		{name: "one file"},
		{name: "no checkout", setup: override, named: both},
		{name: "untracked", setup: override + "git init -q", named: both},
		{name: "ignored", setup: ignored, named: both, warned: "compose.override.yaml"},
		{name: "tracked despite a pattern", setup: ignored + "git add -f .", named: both},
		{name: "Git is not installed", setup: ignored, withoutGit: true, named: both},
		{name: "quiet", setup: ignored, quiet: true, warned: "compose.override.yaml"},
		{name: "left out with -f", setup: ignored, files: []string{"compose.yaml"}},
		{
			name:  "included from an ignored folder",
			setup: "git init -q; mkdir dev; cp compose.yaml dev/a.yaml; echo dev/ >.gitignore; echo 'include: [dev/a.yaml]' >>compose.yaml",
			named: "compose.yaml, dev/a.yaml", warned: "dev/a.yaml",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if out, err := exec.Command("sh", "-ec", "echo 'services: {}' >compose.yaml; "+test.setup).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			if test.withoutGit {
				t.Setenv("PATH", t.TempDir())
			}
			source, err := Find(Input{Files: test.files})
			if err != nil {
				t.Fatal(err)
			}

			var out strings.Builder
			source.nameFiles(t.Context(), &out, test.quiet)

			has := func(got, want string) bool { return (got == "") == (want == "") && strings.Contains(got, want) }
			list, warning, _ := strings.Cut(out.String(), "warning:")
			if !has(list, test.named) || !has(warning, test.warned) {
				t.Errorf("got %q, want the list %q and a warning of %q", out.String(), test.named, test.warned)
			}
		})
	}
}
