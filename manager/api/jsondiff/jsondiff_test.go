package jsondiff

import (
	"slices"
	"testing"
)

func TestStyles(t *testing.T) {
	const before = `{"Spec":{"Env":["A=1"],"Delay":1000000000,"Labels":{},"User":"x"}}`
	const after = `{"Spec":{"Env":["B=","A=1"],"Delay":2000000000,"Mounts":[],"User":"\"y"}}`
	for style, want := range map[Style][]Change{
		Literal:  {{"Spec.Delay", "1000000000", "2000000000"}, {"Spec.Env[0]", "A=1", "B="}, {"Spec.Env[1]", "", "A=1"}, {"Spec.User", "x", `"y`}},
		Readable: {{"Spec.Delay", "1s", "2s"}, {"Spec.Env[0]", "A=1", "B="}, {"Spec.Env[1]", "", "A=1"}, {"Spec.User", "x", `"\"y"`}},
	} {
		if got := Changes(Flatten([]byte(before), []byte(after), style)); !slices.Equal(got, want) {
			t.Errorf("style %d: %q; want %q", style, got, want)
		}
	}
}
