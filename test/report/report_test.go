package main

import (
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	for _, c := range []struct {
		pkg, run      string
		strict, fails bool
		want          string // all of the output; * is any text within a line
	}{
		{"kinds", "Passes", true, false, "ok *kinds*\n"},
		{"kinds", "Nothing", true, false, "ok *kinds*[no tests to run]\n"},
		{"kinds", "Passes|Fails", false, true, "*: wrong sum\n--- FAIL: TestFails *\nFAIL\nFAIL\t*kinds*\n"},
		{"kinds", "Passes|Buries", false, true, strings.Repeat("*\n", 35) + "\nLast messages of the failed tests:\n*kinds: TestBuriesItsCause\n*: wrong sum\n*: a daemon's log\n"},
		{"kinds", "Dies", false, true, "*: last words\nFAIL\t*kinds*\n"},
		{"kinds", "Tool", false, false, "ok *\n\nLeft out:\n  needs a hammer\n    *kinds: TestTool/sub\n"},
		{"kinds", "Tool", true, true, "FAIL\t*kinds\t[skipped tests]\n\nSkipped, but must run as root:\n  needs a hammer\n    *kinds: TestTool/sub\n"},
		{"kinds", "Kernel", true, false, "ok *\n\nLeft out:\n  for lack of cgroup v3\n    *kinds: TestKernel\n"},
		{"early", "", false, false, "ok *\n\nLeft out:\n  needs a ladder\n    *early: all tests\n"},
		{"early", "", true, true, "FAIL\t*\n\nSkipped, but must run as root:\n  needs a ladder\n    *early: all tests\n"},
		{"broken", "", false, true, "# *\n*undefined: nowhere\nFAIL\t*broken [build failed]\n"},
	} {
		var out strings.Builder
		r := &report{out: &out, strict: c.strict}
		err := r.run(exec.CommandContext(t.Context(), "go", "test", "-json", "-run", c.run, "./testdata/"+c.pkg))
		err = errors.Join(err, r.summarize())
		want := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(c.want), `\*`, ".*") + "$")
		if (err != nil) != c.fails || !want.MatchString(out.String()) {
			t.Errorf("%+v: got %v and\n%s", c, err, &out)
		}
	}
}

func TestAnIncompleteRunEndsWithItsCause(t *testing.T) {
	tests := []struct {
		name    string
		omitted []omission
		want    string
	}{
		{name: "nothing was left out"},
		{
			name:    "a test was left out",
			omitted: []omission{{pkg: "shed", test: "TestNail", reason: "needs a hammer"}},
			want:    "\nLeft out:\n  needs a hammer\n    shed: TestNail\n\nThose tests are left out because the shop is closed\n",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var out strings.Builder
			r := &report{out: &out, noSetup: errors.New("the shop is closed"), omitted: test.omitted}

			if err := r.summarize(); err != nil || out.String() != test.want {
				t.Errorf("got %v and %q, want %q", err, &out, test.want)
			}
		})
	}
}
