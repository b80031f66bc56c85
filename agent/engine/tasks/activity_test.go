package tasks

import (
	"testing"

	"skein/runtime/image"
)

func TestDescribePull(t *testing.T) {
	for _, tt := range []struct {
		name     string
		progress image.Progress
		want     string
	}{
		{name: "size unknown", want: "pulling db:1 on c"},
		{name: "downloading", progress: image.Progress{Fetched: 45e6, Size: 120e6}, want: "pulling db:1 on c: 45 of 120 MB"},
		{name: "downloaded", progress: image.Progress{Fetched: 120e6, Size: 120e6}, want: "unpacking db:1 on c"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := describePull("r.example/team/db:1@sha256:ab", "c", tt.progress); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
