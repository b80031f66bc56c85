package build_test

import (
	"io"
	"testing"

	"skein/runtime/build"
	"skein/runtime/build/client"
)

// BenchmarkUnchanged builds what is in the cache already, as most builds of a working day are.
func BenchmarkUnchanged(b *testing.B) {
	n := withBase(b)
	df := files{"Dockerfile": threeSteps, "a": "1"}
	dir := b.TempDir()
	n.must(b, df, client.Options{Tags: []string{"app"}})
	write(b, dir, df)
	for b.Loop() {
		n.must(b, nil, client.Options{Context: dir, Tags: []string{"app"}})
	}
}

// BenchmarkUnchangedTar does the same with the context in the request.
func BenchmarkUnchangedTar(b *testing.B) {
	n := withBase(b)
	once := func() {
		r := build.Request{Context: archive(b, files{"Dockerfile": threeSteps, "a": "1"}), Tags: []string{"app"}}
		if _, err := n.Build(b.Context(), r, build.Progress{Text: io.Discard}); err != nil {
			b.Fatal(err)
		}
	}
	once()
	for b.Loop() {
		once()
	}
}
