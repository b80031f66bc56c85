package share

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"skein/manager/api"
)

func TestPart(t *testing.T) {
	var names []*api.ImageNameRecord
	for i := range 30 {
		names = append(names, &api.ImageNameRecord{Name: fmt.Sprintf("localhost:2378/app%d:v1", i), Digest: fmt.Sprint("sha256:", i)})
	}
	names = append(names, &api.ImageNameRecord{Name: "localhost:2378/app0:latest", Digest: "sha256:0"}, // the same image
		&api.ImageNameRecord{Name: "built:v1", Digest: "sha256:x"}, &api.ImageNameRecord{Name: "192.0.2.1:2378/app0:v1", Digest: "sha256:0"})
	for n, want := range map[int]int{1: 1, 2: 2, 3: 2, 5: 2} {
		managers := []string{"a", "b", "c", "d", "e"}[:n]
		held := map[string]int{}
		for _, m := range managers {
			part := copiesOf(m, managers, names, "localhost:2378")
			if len(part) == 0 || n > 2 && len(part) == 30 {
				t.Errorf("%d managers: %s keeps %d of 30 images", n, m, len(part))
			}
			for _, i := range part {
				held[i]++
			}
		}
		for image, copies := range held {
			if copies != want {
				t.Errorf("%d managers: %d copies of %s, want %d", n, copies, image, want)
			}
		}
		if len(held) != 30 || held["localhost:2378/app0@sha256:0"] == 0 {
			t.Errorf("%d managers: %d images are kept, want the 30 of the registry", n, len(held))
		}
	}
	if part := copiesOf("worker", []string{"a"}, names, "localhost:2378"); part != nil {
		t.Errorf("a worker keeps %v", part)
	}
}

type node struct {
	has  []string
	lost string // cannot be fetched
}

func (n *node) Copies(context.Context) ([]string, error) { return slices.Clone(n.has), nil }

func (n *node) FetchCopy(_ context.Context, image string) error {
	if image == n.lost {
		return errors.New("nobody has it")
	}
	n.has = append(n.has, image)
	return nil
}

func (n *node) DropCopy(_ context.Context, image string) error {
	n.has = slices.DeleteFunc(n.has, func(i string) bool { return i == image })
	return nil
}

func TestKeep(t *testing.T) {
	n := &node{has: []string{"old", "kept"}, lost: "lost"}
	if err := keepCopies(t.Context(), n, []string{"kept", "lost", "new"}); err == nil || !slices.Equal(n.has, []string{"kept", "new"}) {
		t.Errorf("got %v, %v", n.has, err)
	}
	n.lost = ""
	if err := keepCopies(t.Context(), n, []string{"kept", "lost", "new"}); err != nil || !slices.Equal(n.has, []string{"kept", "new", "lost"}) {
		t.Errorf("got %v, %v", n.has, err)
	}
}
