package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestPlatformsToCompile(t *testing.T) {
	amd64, arm64 := platform{"linux", "amd64"}, platform{"linux", "arm64"}
	mac, windows := platform{"darwin", "arm64"}, platform{"windows", "amd64"}
	for _, c := range []struct {
		name     string
		computer platform
		archs    []string
		want     []platform
	}{
		{"the server is the client", amd64, []string{"amd64"}, []platform{amd64}},
		{"one of two servers is the client", arm64, []string{"amd64", "arm64"}, []platform{amd64, arm64}},
		{"Linux on another processor", arm64, []string{"amd64"}, []platform{amd64, arm64}},
		{"macOS on the machines' processor", mac, []string{"arm64"}, []platform{arm64, mac}},
		{"Windows", windows, []string{"amd64"}, []platform{amd64, windows}},
	} {
		if got := platformsToCompile(c.computer, c.archs); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestPathAdvice(t *testing.T) {
	built := filepath.Join(t.TempDir(), "built")
	if err := os.WriteFile(built, []byte("program"), 0o600); err != nil {
		t.Fatal(err)
	}
	ours, other := t.TempDir(), t.TempDir()
	client, err := installClient(built, ours)
	if err != nil {
		t.Fatal(err)
	}
	rival, err := installClient(built, other)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name string
		path []string
		want string
	}{
		{"first in the PATH", []string{ours, other}, ""},
		{"behind another skein", []string{other, ours}, "remove " + rival},
		{"only another skein in the PATH", []string{other}, "not in your PATH"},
		{"no skein in the PATH", nil, "not in your PATH"},
	} {
		t.Setenv("PATH", strings.Join(c.path, string(filepath.ListSeparator)))
		got := pathAdvice(client)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
