package upgrade

import (
	"strings"
	"testing"

	"skein/cmd/cli/upgrade/manifest"
)

func TestAdviceForAMissingFile(t *testing.T) {
	files := []manifest.File{{Name: "skein", Arch: "amd64", Format: "binary"}, {Name: "skein.deb", Arch: "amd64", Format: "deb"}}
	for _, c := range []struct {
		name         string
		fromClone    bool
		arch, format string
		advice       string
	}{
		{"a clone builds another architecture, and keeps the first", true, "arm64", "deb", "go run ./cmd/install -arch amd64,arm64"},
		{"a download cannot", false, "arm64", "deb", "name the directory of a release that has one"},
		{"nothing builds an unknown architecture", true, "riscv64", "deb", "name the directory of a release that has one"},
		{"a new build would not add a format", true, "amd64", "apk", "name the directory of a release that has one"},
	} {
		t.Run(c.name, func(t *testing.T) {
			release := Release{Manifest: manifest.Manifest{Version: "2", Files: files, FromClone: c.fromClone}}
			_, _, err := release.Package(t.Context(), c.arch, c.format)
			if err == nil || !strings.HasSuffix(err.Error(), c.advice) {
				t.Errorf("got %v, want the advice %q", err, c.advice)
			}
		})
	}
}
