package stack

import (
	"os/exec"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestSeveralFilesAreNamed(t *testing.T) {
	const (
		override = "cp compose.yaml compose.override.yaml; "
		ignored  = override + "git init -q; echo '*.override.yaml' >.gitignore; "
		both     = "compose.yaml, compose.override.yaml"
	)
	tests := []struct {
		name, setup          string
		files                []string
		deployed, withoutGit bool
		named, refused       string
	}{
		{name: "one file"},
		{name: "no checkout", setup: override, named: both},
		{name: "untracked", setup: override + "git init -q", named: both},
		{name: "ignored", setup: ignored, named: both, refused: "compose.override.yaml"},
		{name: "tracked despite a pattern", setup: ignored + "git add -f .", named: both},
		{name: "Git is not installed", setup: ignored, withoutGit: true, named: both},
		{name: "deployed before", setup: ignored, deployed: true, named: both},
		{name: "named with -f", setup: ignored, files: []string{"compose.yaml", "compose.override.yaml"}, named: both},
		{name: "the whole folder is ignored", setup: override + "git init -q; echo '*' >.gitignore", named: both},
		{name: "left out with -f", setup: ignored, files: []string{"compose.yaml"}},
		{
			name:  "included from an ignored folder",
			setup: "git init -q; mkdir dev; cp compose.yaml dev/a.yaml; echo dev/ >.gitignore; echo 'include: [dev/a.yaml]' >>compose.yaml",
			named: "compose.yaml, dev/a.yaml",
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

			if test.deployed {
				source.app.deployedFrom.Files = []project.SourceFile{{Name: "compose.yaml"}, {Name: "compose.override.yaml"}}
			}

			var out strings.Builder
			source.nameFiles(&out)
			refused := ""
			for _, risk := range source.overrideRisks(t.Context()) {
				refused += risk.Name
			}

			isNamed := (out.Len() == 0) == (test.named == "") && strings.Contains(out.String(), test.named)
			if !isNamed || refused != test.refused {
				t.Errorf("got %q and a risk of %q, want the list %q and %q", out.String(), refused, test.named, test.refused)
			}
		})
	}
}
