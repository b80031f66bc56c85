package stack

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
)

func TestCommitOfCheckout(t *testing.T) {
	for _, tool := range []string{"git", "sh"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	const committed = "git init -q && git add . && git -c user.name=dev -c user.email=dev@example.com commit -qm 'Add a cart' && "
	clean := project.Commit{Subject: "Add a cart"}
	dirty := project.Commit{Subject: "Add a cart", Dirty: true}

	tests := []struct {
		name, script string
		builds       string
		want         project.Commit
	}{
		{name: "no checkout", script: "true"},
		{name: "no commit yet", script: "git init -q"},
		{name: "a project that Git ignores", script: "echo shop/ > .gitignore && " + committed + "true"},
		{name: "clean", script: committed + "true", want: clean},
		{name: "a changed file", script: committed + "echo more >> shop/app.py", want: dirty},
		{name: "a staged file", script: committed + "touch shop/new.py && git add .", want: dirty},
		{name: "an untracked file", script: committed + "mkdir shop/lib && touch shop/lib/new.py", want: dirty},
		{name: "an ignored file", script: "echo '*.log' > .gitignore && " + committed + "touch shop/app.log", want: clean},
		{name: "files that the stack reads", script: committed + "mkdir shop/keys && touch shop/keys/stripe shop/live.vars", want: clean},
		{name: "env files of other stacks", script: committed + "touch shop/.env shop/staging.env shop/.env.test", want: clean},
		{name: "a plan for approval", script: committed + "touch shop/plan.json", want: clean},
		{name: "another part of a monorepo", script: committed + "echo more >> api/main.go", want: clean},
		{name: "a build outside the project's folder", script: committed + "echo more >> api/main.go", builds: "api", want: dirty},
		{name: "a clean build outside it", script: committed + "touch notes.txt", builds: "api", want: clean},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			top := t.TempDir()
			setup := exec.Command("sh", "-c", "mkdir shop api && touch shop/app.py api/main.go && "+test.script)
			setup.Dir = top
			if out, err := setup.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}

			dir := filepath.Join(top, "shop")
			source := &Source{dir: dir, in: Input{EnvFiles: []string{filepath.Join(dir, "live.vars")}}}
			var web build
			web.Context = dir
			if test.builds != "" {
				web.Context = filepath.Join(top, test.builds)
			}
			stack := &Stack{secretFiles: []string{filepath.Join(dir, "keys", "stripe")}, builds: map[string]build{"web": web}}

			source.beginCommitLookup(t.Context())
			got := source.commit(stack)

			want := test.want
			if want.Subject != "" {
				head := must(exec.Command("git", "-C", top, "rev-parse", "HEAD").Output())
				want.ID = strings.TrimSpace(string(head))
			}
			if got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

func TestCommitOfAnEditInTheWebUI(t *testing.T) {
	commit := project.Commit{ID: "3f7a0447", Subject: "Add a cart"}
	tests := []struct {
		name     string
		deployed project.Source
		want     project.Commit
	}{
		{name: "stays, and is dirty", deployed: project.Source{Commit: commit}, want: project.Commit{ID: commit.ID, Subject: commit.Subject, Dirty: true}},
		{name: "the stack has none"},
		{name: "Docker's client has deployed since", deployed: project.Source{Commit: commit, Outdated: true}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			source := &Source{files: []stackfile.File{{Alone: true}}, app: appRecord{deployedFrom: test.deployed}}
			source.beginCommitLookup(t.Context())
			if got := source.commit(&Stack{}); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

func TestWhichCommitIsOlder(t *testing.T) {
	writeTree(t, map[string]string{"a": "a"})
	const commit = "git commit -q --allow-empty -m "
	ids := strings.Fields(runScript(t, "git init -q; "+commit+"first; git branch fix; "+commit+"second; git rev-parse HEAD~ HEAD; "+
		"git checkout -q fix; "+commit+"fix; git rev-parse HEAD"))
	first, second, fix, unknown := ids[0], ids[1], ids[2], strings.Repeat("1", 40)

	tests := []struct {
		name, live, next   string
		byHistory, isOlder bool
	}{
		{name: "its parent", live: second, next: first, isOlder: true},
		{name: "its child, which was live before", live: first, next: second, byHistory: true},
		{name: "another branch", live: second, next: fix},
		{name: "a branch that was live before", live: second, next: fix, byHistory: true, isOlder: true},
		{name: "a shallow clone", live: unknown, next: first},
		{name: "one that was live before", live: unknown, next: first, byHistory: true, isOlder: true},
		{name: "an option as an id", live: "--octopus", next: first},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			d := &Deployment{stack: (&Source{dir: must(os.Getwd())}).newStack("shop")}
			change := project.CommitChange{Live: project.Commit{ID: test.live}, New: project.Commit{ID: test.next}, IsOlder: test.byHistory}
			if got := d.DeploysOlderCommit(t.Context(), change); got != test.isOlder {
				t.Errorf("got %v, want %v", got, test.isOlder)
			}
		})
	}
}
