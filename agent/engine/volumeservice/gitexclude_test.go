package volumeservice

import "testing"

func TestSparesStayOutOfGit(t *testing.T) {
	const untracked = "git status --porcelain"
	for _, test := range []struct{ name, script, check, want string }{
		{name: "a checkout", check: untracked, want: "?? up/"},
		{name: "patterns are added once", check: "grep -c before- .git/info/exclude", want: "1"},
		{name: "no info directory", script: "rm -r .git/info", check: untracked, want: "?? up/"},
		{name: "a last line without its end", script: "printf up >.git/info/exclude", check: untracked},
		{name: "a linked file", script: "touch other; ln -sf ../../other .git/info/exclude", check: "cat other"},
		{name: "a hard link", script: "touch other; ln -f other .git/info/exclude", check: "cat other"},
		{name: "a linked directory", script: "mkdir other; rm -r .git/info; ln -s ../other .git/info", check: "ls other"},
		{name: "a pipe", script: "rm .git/info/exclude; mkfifo .git/info/exclude", check: "cat up.restored-*/f", want: "new"},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newFolderNode(t)
			n.sh("git init -q; " + test.script)

			n.must(n.restore(n.path + ".restored-20300101-000000"))
			_, err := n.vs.putAside(n.path, "")
			n.must(err)
			n.must(n.restore(n.path))

			n.want(test.check, test.want)
		})
	}
}
