package build_test

import (
	"fmt"
	"testing"

	"skein/runtime/build"
	"skein/runtime/build/client"
)

func TestBuiltIsReported(t *testing.T) {
	built := make(chan string, 1)
	n := newNodeWith(t, t.TempDir(), build.Config{Built: func(id string, names []string) { built <- fmt.Sprint(id, len(names)) }})
	defer n.close(t)
	n.must(t, files{"Dockerfile": "FROM scratch\nCOPY a /", "a": "1"}, client.Options{Tags: []string{"app:1", "app:2"}})
	close(built)
	if got, want := <-built, fmt.Sprint(n.image(t, "app:1").ID.String(), 2); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
