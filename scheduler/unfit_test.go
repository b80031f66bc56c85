package scheduler

import (
	"slices"
	"testing"
)

func TestUnfitNodesAreTheLastResort(t *testing.T) {
	for name, c := range map[string]struct {
		group Group
		want  []string
	}{
		"the fit node has room": {Group{Count: 3, Req: &Requirements{}}, []string{"fit", "fit", "fit"}},
		"binpack":               {Group{Count: 2, Req: &Requirements{}, Strategy: Binpack}, []string{"fit", "fit"}},
		"the fit node is full":  {Group{Count: 3, Req: &Requirements{MaxPerNode: 1}}, []string{"fit", "unfit"}},
		"bound to the node":     {Group{Count: 1, Req: &Requirements{}, Node: "unfit"}, []string{"unfit"}},
	} {
		s := New()
		s.SetNode(Node{ID: "unfit", Unfit: true})
		s.SetNode(Node{ID: "drained", Unfit: true, State: Drained})
		s.SetNode(Node{ID: "fit"})
		if got := s.Place(&c.group); !slices.Equal(got, c.want) {
			t.Errorf("%s: placed on %v, want %v", name, got, c.want)
		}
		later := &Group{Service: "later", Count: 2, Req: &Requirements{}}
		if got := s.Place(later); slices.Contains(got, "unfit") {
			t.Errorf("%s: a later group was placed on %v", name, got)
		}
	}
}
