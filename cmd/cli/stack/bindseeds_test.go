package stack

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"skein/manager/api/project"
)

func readText(t *testing.T, format string, args ...any) *Stack {
	if err := os.WriteFile("a.yml", fmt.Appendf(nil, format, args...), 0o600); err != nil {
		t.Fatal(err)
	}
	return must(must(Open(Input{Files: []string{"a.yml"}})).ReadCompose(t.Context(), "shop"))
}

func TestWhatIsCopiedIntoAWritableFolder(t *testing.T) {
	writeTree(t, map[string]string{
		"conf/a": "a", "conf/sub/b c": "b", "conf/deleted": "d", "conf/local.db": "rows", "data/.gitkeep": "", "data/rows": "rows", "new/a": "a",
		"big/a": strings.Repeat("x", project.MaxFileBytes+1),
	})
	if out, err := exec.Command("sh", "-c", "git init && git add conf/a conf/sub conf/deleted data/.gitkeep big && rm conf/deleted").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for volume, want := range map[string]string{
		"./conf:/c":    `["a" "sub/b c"] without [local.db], data: false`,
		"./conf:/c:ro": `[] without [], data: false`,
		"./data:/c":    `[] without [rows], data: true`,
		"./new:/c":     `[] without [./], data: false`,
		"./big:/c":     `[] without [], data: false`,
	} {
		s := readText(t, "services: {a: {image: a, volumes: [%s]}}", volume)
		binds := s.readBinds()
		s.addSeeds(t.Context(), binds)
		var names []string
		for _, f := range binds[0].Seeds {
			names = append(names, f.Name)
		}
		if got := fmt.Sprintf("%q without %v, data: %v", names, binds[0].Untracked, binds[0].Data); got != want {
			t.Errorf("%s: got %s, want %s", volume, got, want)
		}
	}
}

func TestWhyGitCannotListAFolder(t *testing.T) {
	for _, c := range []struct{ name, variable, value, want string }{
		{"another owner", "GIT_TEST_ASSUME_DIFFERENT_OWNER", "1", "safe.directory"},
		{"no git", "PATH", "", exec.ErrNotFound.Error()},
	} {
		t.Run(c.name, func(t *testing.T) {
			writeTree(t, map[string]string{"conf/a": "a"})
			must(exec.Command("git", "init").Output())
			t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
			t.Setenv("GIT_CONFIG_SYSTEM", os.DevNull)
			t.Setenv("GIT_CONFIG_COUNT", "0")
			t.Setenv(c.variable, c.value)
			s := readText(t, "services: {a: {image: a, volumes: [./conf:/c]}}")
			binds := s.readBinds()
			s.addSeeds(t.Context(), binds)
			if !strings.Contains(binds[0].Why, c.want) {
				t.Errorf("the reason lacks %q: %s", c.want, binds[0].Why)
			}
		})
	}
}
