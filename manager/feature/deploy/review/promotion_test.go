package review

import (
	"slices"
	"testing"

	"skein/manager/api/project"
)

func TestDifferingInputs(t *testing.T) {
	type inputs = project.BuildInputs
	arg := func(digest, rest string) inputs {
		return inputs{Args: map[string]project.BuildArg{"API": {Digest: digest, Rest: rest}}}
	}

	cases := []struct {
		name         string
		asked, built inputs
		want         []string
	}{
		{name: "same value", asked: arg("a", ""), built: arg("a", "")},
		{name: "other value", asked: arg("a", ""), built: arg("b", ""), want: []string{"API"}},
		{name: "only the shell differs", asked: arg("a", "r"), built: arg("b", "r")},
		{name: "the rest differs too", asked: arg("a", "q"), built: arg("b", "r"), want: []string{"API"}},
		{name: "written out as the shell had it", asked: arg("a", ""), built: arg("a", "r")},
		{name: "new argument", asked: arg("a", ""), want: []string{"API"}},
		{name: "dropped argument", built: arg("a", "r"), want: []string{"API"}},
		{name: "target", asked: inputs{Target: "prod"}, want: []string{"shop_web.target"}},
		{name: "platforms", built: inputs{Platforms: []string{"linux/arm64"}}, want: []string{"shop_web.platforms"}},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			for _, difference := range differingInputs("shop_web", c.asked, c.built) {
				got = append(got, difference.name)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
