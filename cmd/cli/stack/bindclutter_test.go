package stack

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

func TestClutterIsLeftOut(t *testing.T) {
	writeTree(t, map[string]string{
		"site/a": "a", "site/.git/HEAD": "h", "site/.DS_Store": "\x00", "site/sub/.git": "gitdir", "site/sub/.DS_Store": "\x00",
		"conf/a": "a", "conf/.DS_Store": "\x00", "conf/sub/.DS_Store": "\x00", "data/.DS_Store": "\x00",
	})
	track("conf/a", "conf/.DS_Store")
	for _, c := range []struct {
		name, bind string
		before     map[string]swarm.Service
		want       string
		data       bool
	}{
		{name: "a new bind", bind: "./site:/s:ro", want: "a"},
		{name: "a drop-in folder", bind: "./site:/init.d", before: deployedWeb("", "", "/init.d/a"), want: "a"},
		{name: "uploaded with .git", bind: "./site:/s:ro", before: deployedWeb("", "", "/s/.git/HEAD"), want: ".git/HEAD a"},
		{name: "uploaded with one .DS_Store", bind: "./site:/s:ro", before: deployedWeb("", "", "/s/.DS_Store"), want: ".DS_Store a"},
		{name: "uploaded with nothing else", bind: "./data:/s:ro", before: deployedWeb("", "", "/s/.DS_Store"), want: ".DS_Store"},
		{name: ".git by itself", bind: "./site/.git:/s/.git:ro", want: "HEAD"},
		{name: "a new writable folder", bind: "./conf:/s", want: "a"},
		{name: "copied with .DS_Store", bind: "./conf:/s", before: deployedWeb("/ci/conf", "/s", project.SeedTarget("/s", ".DS_Store")), want: ".DS_Store a"},
		{name: "a path of the node", bind: "./site:/init.d", before: deployedWeb("/ci/site", "/init.d"), want: "./"},
		{name: "a data folder", bind: "./data:/s", data: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := readText(t, "services: {web: {image: a, volumes: [%s]}}", c.bind)
			s.before = c.before
			binds := s.readBinds()
			s.addSeeds(t.Context(), binds)

			names := binds[0].Untracked
			for _, f := range slices.Concat(binds[0].Files, binds[0].Seeds) {
				names = append(names, f.Name)
			}
			if strings.Join(names, " ") != c.want || binds[0].Data != c.data {
				t.Errorf("sends or warns of %q, data: %v; want %q, %v", names, binds[0].Data, c.want, c.data)
			}
		})
	}
}
