package build_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"

	"skein/runtime/build"
	"skein/runtime/build/client"
	"skein/runtime/image"
)

func TestBaseFromElsewhere(t *testing.T) {
	const repository = "127.0.0.1:1/base" // nothing listens there
	var first, last, wantUsed digest.Digest
	var refusal error
	var n *node
	n = newNodeWith(t, t.TempDir(), build.Config{
		FetchBase: func(_ context.Context, b build.Base) (digest.Digest, error) {
			if b.Missing {
				return last, refusal
			}
			return first, refusal
		},
		Built: func(string, []string) {
			if wantUsed != "" && !n.Uses(wantUsed) {
				t.Error("a running build does not use its base")
			}
		},
	})
	defer n.close(t)
	base := func(origin string) image.Image {
		n.must(t, files{"Dockerfile": "FROM scratch\nCOPY a /\nLABEL origin=" + origin, "a": origin}, client.Options{Tags: []string{repository + ":1"}})
		return n.image(t, repository+":1")
	}
	elsewhere := base("elsewhere").Target
	parts, err := image.PartsOf(n.images)
	if err == nil {
		_, err = parts.Publish(t.Context(), elsewhere, repository+"@"+elsewhere.Digest.String())
	}
	if err != nil {
		t.Fatal(err)
	}
	used := map[string]digest.Digest{"elsewhere": elsewhere.Digest, "here": base("here").Target.Digest}
	refused := errors.New("the policy refuses it")
	for _, c := range []struct {
		from        string
		first, last digest.Digest
		refusal     error
		want, says  string // want is empty if the build fails
	}{
		{from: ":1", want: "here"},
		{from: ":1", first: elsewhere.Digest, want: "elsewhere"},
		{from: ":1", last: elsewhere.Digest, want: "here"},
		{from: ":2", last: elsewhere.Digest, want: "elsewhere"},
		{from: "@" + elsewhere.Digest.String(), first: elsewhere.Digest, want: "elsewhere"},
		{from: ":1", refusal: refused, want: "here", says: "WARNING: the policy refuses it"},
		{from: ":2", refusal: refused, says: "the policy refuses it"},
	} {
		first, last, refusal, wantUsed = c.first, c.last, c.refusal, used[c.want]
		said, _, err := n.build(t, files{"Dockerfile": "FROM " + repository + c.from + "\nCOPY b /", "b": "b"}, client.Options{Tags: []string{"app"}})
		got := ""
		if err == nil {
			got = n.image(t, "app").Labels["origin"]
		} else {
			said = err.Error()
		}
		if got != c.want || !strings.Contains(said, c.says) {
			t.Errorf("%+v: built on %q:\n%s", c, got, said)
		}
	}
}
