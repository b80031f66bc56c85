package statefile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func wantVersions(t *testing.T, path, newest, before string) {
	t.Helper()
	for name, want := range map[string]string{path: newest, path + beforeSuffix: before} {
		if got, err := os.ReadFile(name); err != nil || string(got) != want {
			t.Errorf("%s has %.20q (%d bytes), %v; want %.20q (%d bytes)", filepath.Base(name), got, len(got), err, want, len(want))
		}
	}
}

// Contents that grow and shrink take turns in the same two files.
func TestRewriter(t *testing.T) {
	r := Rewriter{Path: filepath.Join(t.TempDir(), "list.json")}
	before := "first"
	if err := r.Write([]byte(before)); err != nil {
		t.Fatal(err)
	}
	for _, content := range []string{strings.Repeat("long", 5000), "short", "", "last"} {
		spare, err := os.Open(r.Path + beforeSuffix) // while it is open, no new file gets its inode
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Write([]byte(content)); err != nil {
			t.Fatal(err)
		}
		wantVersions(t, r.Path, content, before)
		was, err := spare.Stat()
		is, statErr := os.Stat(r.Path)
		if err = errors.Join(err, statErr, spare.Close()); err != nil || !os.SameFile(was, is) {
			t.Errorf("%.20q went into a new file, %v", content, err)
		}
		before = content
	}
	if err := errors.Join(os.Remove(r.Path+beforeSuffix), r.Write([]byte("again"))); err != nil {
		t.Fatal(err)
	}
	wantVersions(t, r.Path, "again", "last")
}

// After a start the version before may be the only whole one, so the first write must not go over it.
func TestRewriterSparesTheLastWholeVersion(t *testing.T) {
	r := Rewriter{Path: filepath.Join(t.TempDir(), "list.json")}
	whole := r.Path + ".link"
	if err := errors.Join(Write(r.Path, []byte("whole")), Write(r.Path, []byte("damaged")), os.Link(r.Path+beforeSuffix, whole), r.Write([]byte("new"))); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(whole); err != nil || string(got) != "whole" {
		t.Errorf("the version before was changed to %q, %v", got, err)
	}
}
