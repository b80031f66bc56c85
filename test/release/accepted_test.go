package main

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	errMisplaced    = errors.New("it would never be applied: name it accepted/COMMIT/NAME.patch, with the first 8 digits of the last commit in commits.txt")
	errNoReason     = errors.New(`it has no reason: begin it with "Reason: " and why users can accept the difference`)
	errNotOneHunk   = errors.New("it must be one hunk of git diff in one file: write a patch for each assertion")
	errOutsideTests = errors.New("it may only change README.md, or a file in test/manual or docs")
	errSkips        = errors.New("it skips a check: assert the new result instead")
	errDeletes      = errors.New("it deletes a test or an assertion: assert the new result instead")
)

var (
	reasonLine  = regexp.MustCompile(`^Reason: +\S`)
	fileHeader  = regexp.MustCompile(`(?m)^\+\+\+ `)
	allowedFile = regexp.MustCompile(`(?m)^\+\+\+ b/(test/manual/|docs/|README\.md$)`)
	removedFile = regexp.MustCompile(`(?m)^(deleted file|rename from|\+\+\+ /dev/null)`)
	removedTest = regexp.MustCompile(`(?m)^-(func Test|.*\bt\.Run\()`)
	// addedSkip has the ways to leave a check out in Go, and in the script of a manual's page.
	addedSkip = regexp.MustCompile(`(?m)^\+(.*(\.Skip(f|Now)?\(|@skip|//go:build)|[ \t]*(return|exit)( 0)?$)`)
	// addedCode is a new line that is not blank, a comment, or the "..." by which a page leaves output out.
	addedCode = regexp.MustCompile(`(?m)^\+[ \t]*([^\s#/.]|/[^/]|\.[^.])`)
)

// checkAcceptedPatch checks the form of a patch that last-release-tests applies. Whether its reason is good is for the review to say.
func checkAcceptedPatch(name, text string) error {
	release := strings.TrimPrefix(path.Dir(name), "accepted/")
	if release != lastRelease() || path.Ext(name) != ".patch" {
		return errMisplaced
	}

	header, hunk, _ := strings.Cut(text, "\n@@ ")
	isOneFile := strings.Count(text, "\ndiff --git ") == 1 && len(fileHeader.FindAllString(text, -1)) == 1
	isOneHunk := strings.Count(text, "\n@@ ") == 1

	switch {
	case !reasonLine.MatchString(header):
		return errNoReason
	case removedFile.MatchString(header):
		return errDeletes
	case !isOneFile || !isOneHunk:
		return errNotOneHunk
	case !allowedFile.MatchString(header):
		return errOutsideTests
	case addedSkip.MatchString(hunk):
		return errSkips
	case removedTest.MatchString(hunk) || !addedCode.MatchString(hunk):
		return errDeletes
	}
	return nil
}

func TestAcceptedPatches(t *testing.T) {
	err := fs.WalkDir(os.DirFS("."), "accepted", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || name == "accepted/README.md" {
			return err
		}

		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if err := checkAcceptedPatch(name, string(text)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestCheckAcceptedPatch(t *testing.T) {
	name := "accepted/" + lastRelease() + "/reworded.patch"
	const (
		reason = "Reason: the message is reworded.\n\n"
		header = "diff --git a/test/manual/a_test.go b/test/manual/a_test.go\n--- a/test/manual/a_test.go\n+++ b/test/manual/a_test.go\n"
		before = "@@ -9 +9 @@ func TestA(t *testing.T) {\n-\twant(\"old\")\n"
		after  = "+\twant(\"new\")\n"
		good   = reason + header + before + after
	)
	for _, c := range []struct {
		name string
		file string
		text string
		want error
	}{
		{"one assertion", name, good, nil},
		{"output on a page", name, strings.ReplaceAll(good, "test/manual/a_test.go", "docs/guides/cron.md"), nil},
		{"an earlier release", "accepted/f6b7bf24/reworded.patch", good, errMisplaced},
		{"another extension", strings.Replace(name, ".patch", ".diff", 1), good, errMisplaced},
		{"no reason", name, header + before + after, errNoReason},
		{"empty reason", name, "Reason: \n" + header + before + after, errNoReason},
		{"no hunk", name, reason, errNotOneHunk},
		{"two hunks", name, good + before + after, errNotOneHunk},
		{"a second file without a hunk", name, good + "diff --git a/b_test.go b/b\nrename from b_test.go\nrename to b\n", errNotOneHunk},
		{"the test runner", name, strings.ReplaceAll(good, "test/manual/a_test.go", "test/run"), errOutsideTests},
		{"skip in Go", name, good + "+\tt.Skipf(\"later\")\n", errSkips},
		{"skip on a page", name, good + "+@skip skein deploy # later\n", errSkips},
		{"early return", name, good + "+\treturn\n", errSkips},
		{"build constraint", name, good + "+//go:build ignore\n", errSkips},
		{"deleted assertion", name, reason + header + before, errDeletes},
		{"assertion as a comment", name, reason + header + before + "+\t// want(\"old\")\n", errDeletes},
		{"output left out", name, reason + header + before + "+...\n", errDeletes},
		{"renamed test", name, good + "-func TestB(t *testing.T) {\n+func testB(t *testing.T) {\n", errDeletes},
		{"deleted subtest", name, good + "-\tt.Run(\"b\", b)\n", errDeletes},
		{"deleted file", name, strings.Replace(good, "+++ b/test/manual/a_test.go", "+++ /dev/null", 1), errDeletes},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := checkAcceptedPatch(c.file, c.text); !errors.Is(got, c.want) {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
