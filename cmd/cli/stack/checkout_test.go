package stack

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// runScript runs shell commands with a git that has an author, takes local submodules, and has none of this machine's settings.
func runScript(t *testing.T, script string) string {
	t.Helper()
	settings := filepath.Join(t.TempDir(), "gitconfig")
	if err := os.WriteFile(settings, []byte("[user]\nname=dev\nemail=dev@example.com\n[protocol \"file\"]\nallow=always\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GIT_CONFIG_GLOBAL", settings)
	t.Setenv("GIT_CONFIG_SYSTEM", os.DevNull)
	t.Setenv("GIT_CONFIG_COUNT", "0")

	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

// withTheme makes a checkout whose folder site has a page, and the submodule theme.
const withTheme = `
	git init -q origin; echo a >origin/style; git -C origin add .; git -C origin commit -qm theme
	git init -q; mkdir -p site; echo a >site/page; git add site; git submodule -q add ./origin site/theme; git commit -qm site
`

const dropTheme = "git submodule -q deinit -f site/theme\n"

func TestWhatGitTracksBelowAFolder(t *testing.T) {
	tests := []struct {
		name, script, folder, want string
		isUnfetched                bool
	}{
		{name: "no checkout", script: "mkdir site; touch site/a", folder: "site"},
		{name: "no commit", script: "git init -q; mkdir site; touch site/a site/b; git add site/a", folder: "site", want: "a"},
		{name: "similar names", script: "git init -q; mkdir s s2; touch s/a s.txt s2/b; git add .", folder: "s", want: "a"},
		{name: "the whole checkout", script: "git init -q; mkdir s; touch s/a b; git add .", folder: ".", want: "b s/a"},
		{name: "through a link", script: "git init -q; mkdir s; touch s/a; git add .; ln -s s l", folder: "l", want: "a"},
		{name: "another checkout", script: "git init -q; git init -q lib; touch lib/a; git -C lib add .", folder: "lib", want: "a"},
		{name: "a submodule", script: withTheme + "touch site/theme/local", folder: "site", want: "page theme/style"},
		{name: "the submodule itself", script: withTheme, folder: "site/theme", want: "style"},
		{name: "a deleted submodule", script: withTheme + "rm -r site/theme", folder: "site", want: "page"},
		{name: "an unfetched submodule", script: withTheme + dropTheme, folder: "site", isUnfetched: true},
		{name: "that submodule itself", script: withTheme + dropTheme, folder: "site/theme", isUnfetched: true},
		{name: "beside it", script: withTheme + dropTheme + "mkdir s; touch s/a; git add s", folder: "s", want: "a"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inDir(t)
			runScript(t, test.script)

			names, err := new(checkouts).trackedBelow(t.Context(), absolutePath(test.folder))
			if strings.Join(names, " ") != test.want || (err != nil) != test.isUnfetched || isUnfetched(err) != test.isUnfetched {
				t.Errorf("got %q and the error %v, want %q", names, err, test.want)
			}
		})
	}
}

func TestWhatGitSaysOfAFile(t *testing.T) {
	const project = "git init -q; mkdir shop dev; touch shop/a dev/a; "
	tests := []struct {
		name, script, file string
		tracked, ignored   bool
	}{
		{name: "no checkout", script: "mkdir shop; touch shop/a", file: "shop/a"},
		{name: "untracked", script: project, file: "shop/a"},
		{name: "tracked despite a pattern", script: project + "echo a >.gitignore; git add -f .", file: "shop/a", tracked: true},
		{name: "ignored", script: project + "echo a >.gitignore", file: "shop/a", ignored: true},
		{name: "ignored outside the project", script: project + "echo a >.gitignore", file: "dev/a", ignored: true},
		{name: "in an ignored folder outside it", script: project + "echo dev/ >.gitignore", file: "dev/a", ignored: true},
		{name: "in a submodule", script: withTheme, file: "site/theme/style", tracked: true},
		{name: "ignored by another checkout", script: project + "git init -q dev; echo a >dev/.gitignore", file: "dev/a", ignored: true},
		// A hard link stands in for a file system that ignores case.
		{name: "spelled in another case", script: project + "git add .; ln shop/a shop/A 2>/dev/null || :", file: "shop/A", tracked: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inDir(t)
			runScript(t, test.script)

			var git checkouts
			tracked := must(git.isTracked(t.Context(), test.file))
			ignored := must(git.ignoredAmong(t.Context(), absolutePath("shop"), []string{test.file}))
			if tracked != test.tracked || slices.Contains(ignored, test.file) != test.ignored {
				t.Errorf("tracked: %v, ignored: %q", tracked, ignored)
			}
		})
	}
}

func TestGitRunsAsOftenForManyFilesAsForOne(t *testing.T) {
	git := must(exec.LookPath("git"))
	for _, size := range []int{1, 10} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			files := map[string]string{"compose.override.yaml": "services: {}", "compose.yaml": "services:\n", ".env": "A=1", "Dockerfile": "FROM os"}
			for i := range size {
				for _, name := range []string{"%d.vars", "rw%d/a", "ro%d/a", "ro%d/.env", "app%d/Dockerfile", "app%d/.env"} {
					files[fmt.Sprintf(name, i)] = "A=1"
				}
				files["compose.yaml"] += fmt.Sprintf("  s%d: {build: app%[1]d, env_file: %[1]d.vars, volumes: [./rw%[1]d:/rw, './ro%[1]d:/ro:ro']}\n", i)
			}
			files["compose.yaml"] += "  whole: {build: .}\n"
			writeTree(t, files)
			runScript(t, "git init -q; git add .; git commit -qm shop")

			bin := t.TempDir()
			counting := fmt.Sprintf("#!/bin/sh\necho \"$*\" >>%s/calls\nexec %s \"$@\"\n", bin, git)
			if err := os.WriteFile(filepath.Join(bin, "git"), []byte(counting), 0o700); err != nil {
				t.Fatal(err)
			}
			t.Setenv("PATH", bin)

			d, err := gitDeploy{}.prepare(t)
			if err != nil || d.stack.source.Commit.ID == "" || len(d.built) != size+1 {
				t.Fatalf("got the error %v, or no commit and images", err)
			}
			if calls := string(must(os.ReadFile(filepath.Join(bin, "calls")))); strings.Count(calls, "\n") != 3 {
				t.Errorf("want one call each for the commit, the status and the index:\n%s", calls)
			}
		})
	}
}
