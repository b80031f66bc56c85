package images

import "testing"

func TestImagesOnlyOnANode(t *testing.T) {
	copyImage := func(f *fleet) { f.settle("v1", "m1 w1") }
	for _, test := range []struct {
		name  string
		steps []func(*fleet)
		node  string
		want  int
	}{
		{name: "not copied yet", node: "m1", want: 1},
		{name: "on another node only", node: "w1"},
		{name: "copied", steps: []func(*fleet){copyImage}, node: "m1"},
		{name: "the copy's node is down", steps: []func(*fleet){copyImage, func(f *fleet) { f.node("w1", "down") }}, node: "m1", want: 1},
		{name: "a new leader has no reports", steps: []func(*fleet){func(f *fleet) { f.Lead(2) }}, node: "m1", want: 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFleet(t, "m1", "w1")
			f.service("web", f.name("m1", "build", "app:latest", "v1"))
			f.name("m1", "build", "unused:latest", "unused")
			f.has["m1"] = append(f.has["m1"], "hub")
			f.service("db", "postgres:17@"+f.digest("hub"))
			f.sync("m1")
			f.sync("w1")
			for _, step := range test.steps {
				step(f)
			}

			if got, err := f.OnlyOn(test.node); err != nil || len(got) != test.want {
				t.Errorf("got %q, %v; want %d images", got, err, test.want)
			}
		})
	}
}
