package stack

import (
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"skein/manager/api/project"
)

func TestSupplyReleaseValues(t *testing.T) {
	offered := map[string]string{"SHA": "staging's"}
	cases := []struct {
		name           string
		offered        map[string]string
		folder         types.Mapping
		deployedOrigin project.ValueOrigin
		usedIn         project.UseKind
		want           string
	}{
		{name: "not in this shell", offered: offered, usedIn: project.UseEnv, want: "staging's"},
		{name: "an earlier deploy had it from its shell", offered: offered, deployedOrigin: project.ValueFromShell, usedIn: project.UseEnv, want: "staging's"},
		{name: "supplied here", offered: offered, folder: types.Mapping{"SHA": "own"}, usedIn: project.UseEnv, want: "own"},
		{name: "kept from an env file", offered: offered, deployedOrigin: project.ValueFromFile, usedIn: project.UseEnv},
		{name: "withheld, and only for builds", usedIn: project.UseBuild, want: standIn},
		{name: "withheld, and in the environment", usedIn: project.UseEnv},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s := Source{release: &project.Release{ShellVariables: []string{"SHA"}, Values: c.offered}}
			s.app.deployedFrom.Origins = map[string]project.ValueOrigin{"SHA": c.deployedOrigin}
			s.reading.folder = types.Mapping{}.Merge(c.folder)
			s.reading.uses = []fileUse{{Use: project.Use{Kind: c.usedIn, Text: []string{"${SHA:?}"}}}}

			s.supplyReleaseValues()

			if got := s.values()["SHA"]; got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestOnlyTheShellIsLeftOutOfAnArgument(t *testing.T) {
	rest := func(host, sha string) string {
		texts := map[string]string{"URL": "${HOST}/${SHA}"}
		isFromShell := func(name string) bool { return name == "SHA" }
		return describeArgs(nil, texts, map[string]string{"HOST": host, "SHA": sha}, isFromShell)["URL"].Rest
	}

	if rest("a", "1") != rest("a", "2") {
		t.Error("the shell's variable changes the rest")
	}
	if rest("a", "1") == rest("b", "1") {
		t.Error("the env file's variable does not change the rest")
	}
}
