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
		"conf/db.before-20260102-030405/rows": "rows",
		"big/a":                               strings.Repeat("x", project.MaxFileBytes+1),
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

func TestUntrackedFilesOfAFolder(t *testing.T) {
	tests := []struct{ name, files, tracked, want string }{
		{name: "beside tracked ones", files: "a b sub/c sub/d", tracked: "a sub/c", want: "b sub/d"},
		{name: "a whole folder", files: "a node_modules/x/b node_modules/c", tracked: "a", want: "node_modules/"},
		{name: "nothing is tracked", files: "a sub/b", want: "./"},
		{name: "clutter", files: "a .git/HEAD .DS_Store sub/.DS_Store .keep", tracked: "a"},
		{name: "too many", files: "a 1 2 3 4 5 6 7 8 9", tracked: "a", want: "1 2 3 4 5 6 7 8 ..."},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			files := map[string]string{}
			for _, name := range strings.Fields(test.files) {
				files["site/"+name] = "a"
			}
			writeTree(t, files)

			got := new(Stack).someUntracked("site", strings.Fields(test.tracked))
			if strings.Join(got, " ") != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestAFileBoundInsideAWritableFolder(t *testing.T) {
	writeTree(t, map[string]string{"src/code": "1", "src/.env": "KEY=1"})
	track("src/code")
	const ownPlace = "./src/.env:/app/.env:ro"
	for _, c := range []struct {
		name, bind, more, deployedAs string
		uploaded, namedAsUntracked   bool
	}{
		{name: "at its own place", bind: ownPlace, uploaded: true},
		{name: "another service lacks it", bind: ownPlace, more: "  worker: {image: a, volumes: [./src:/app]}", uploaded: true, namedAsUntracked: true},
		{name: "elsewhere", bind: "./src/.env:/etc/env:ro"},
		{name: "writable", bind: "./src/.env:/app/.env"},
		{name: "deployed as a path of the node", bind: ownPlace, deployedAs: "/ci/src/.env"},
		{name: "the folder is left to the node", bind: ownPlace, more: "x-skein: {binds: {./src: node}}", uploaded: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := readText(t, "services:\n  web: {image: a, volumes: [./src:/app, %s]}\n%s", c.bind, c.more)
			s.before = deployedWeb(c.deployedAs, "/app/.env")
			binds := s.readBinds()
			s.addSeeds(t.Context(), binds)

			folder, file := binds[0], binds[1]
			if (len(file.Files) == 1) != c.uploaded || (file.Decided == project.BindFiles) != c.uploaded {
				t.Errorf("got %+v, want it uploaded: %v", file, c.uploaded)
			}
			if (len(folder.Untracked) > 0) != c.namedAsUntracked {
				t.Errorf("untracked: %q", folder.Untracked)
			}
		})
	}
}
