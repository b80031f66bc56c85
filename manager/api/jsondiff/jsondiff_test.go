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
		Readable: {{"Spec.Delay", "1s", "2s"}, {"Spec.Env.B", "", `""`}, {"Spec.User", "x", `"\"y"`}},
	} {
		d, err := Flatten([]byte(before), []byte(after), style)
		if got := Changes(d); err != nil || !slices.Equal(got, want) {
			t.Errorf("style %d: %q, %v; want %q", style, got, err, want)
		}
	}
	if _, err := Compare([]byte(before), []byte("{"), nil); err == nil {
		t.Error("half a spec was compared")
	}
}
