package proxy

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/checkup"
	"skein/manager/api/route"
)

// twoVersions has a task "old" of revision 1 and a task "new" of revision 2. Each names itself in the header Task.
func twoVersions(t *testing.T, split *route.Split) *rig {
	r := newRig(t)
	r.service("web", "shop.test", split)
	for name, revision := range map[string]uint64{"old": 1, "new": 2} {
		r.task("web", name, revision, func(w http.ResponseWriter, req *http.Request) {
			if asked := req.Header[route.TestRevisionHeader]; asked != nil {
				t.Errorf("the task was passed the revisions %v", asked)
			}
			w.Header().Set("Task", name)
			if req.URL.Path != "/" {
				w.WriteHeader(http.StatusInternalServerError)
			}
		})
	}
	return r
}

// askRevisions returns the header of the answer.
func (r *rig) askRevisions(agent string, revisions ...string) http.Header {
	req, err := http.NewRequest(http.MethodGet, "http://shop.test/", nil)
	r.must(err)
	req.Header = http.Header{"User-Agent": {agent}, route.TestRevisionHeader: revisions}
	resp, err := r.client.Do(req)
	r.must(err)
	resp.Body.Close()
	return resp.Header
}

func TestTestRequestChoosesItsVersion(t *testing.T) {
	canary := func(percent int) *route.Split { return &route.Split{Revisions: []uint64{2}, Percent: percent} }
	recall := &route.Split{Revisions: []uint64{2}, Recall: true}
	const nobody = ""
	for name, tc := range map[string]struct {
		split           *route.Split
		draining        string
		revisions, want string
	}{
		"the old one":                    {revisions: "1", want: "old"},
		"the new one":                    {revisions: "2", want: "new"},
		"one of several":                 {revisions: "7 2", want: "new"},
		"one without a task":             {revisions: "7", want: nobody},
		"no number":                      {revisions: "new", want: nobody},
		"one out of rotation":            {draining: "old", revisions: "1", want: nobody},
		"a canary at 1%":                 {split: canary(1), revisions: "2", want: "new"},
		"a canary at 0%":                 {split: canary(0), revisions: "2", want: nobody},
		"beside a canary at 0%":          {split: canary(0), revisions: "1 2", want: "old"},
		"a canary at 100%":               {split: canary(100), revisions: "1 2", want: "new"},
		"beside a canary at 100%":        {split: canary(100), revisions: "1", want: nobody},
		"the recalled one":               {split: recall, revisions: "1", want: "old"},
		"one that clients are kept from": {split: recall, revisions: "2", want: "new"},
	} {
		t.Run(name, func(t *testing.T) {
			r := twoVersions(t, tc.split)
			if tc.draining != "" {
				r.state(tc.draining, stateDraining)
			}
			for range 6 {
				got := r.askRevisions(checkup.ProbeAgent, strings.Fields(tc.revisions)...)
				marked := got.Get(route.NoSuchTaskHeader) != ""
				if got.Get("Task") != tc.want || marked != (tc.want == nobody) {
					t.Fatalf("got %v, want an answer of task %q", got, tc.want)
				}
			}
			if report, _ := r.traffic("web").take(); len(report.Revisions) > 0 || len(report.Failures) > 0 {
				t.Errorf("test requests were counted: %+v", report)
			}
		})
	}
}

func TestOtherRequestsCannotChooseTheirVersion(t *testing.T) {
	r := twoVersions(t, &route.Split{Revisions: []uint64{2}, Recall: true})
	for range 6 {
		if got := r.askRevisions("browser", "2").Get("Task"); got != "old" {
			t.Fatalf("task %q has answered", got)
		}
	}
}

func TestOnlyACanarySetsAVersionCookie(t *testing.T) {
	for name, recall := range map[string]bool{"canary": false, "recall": true} {
		t.Run(name, func(t *testing.T) {
			r := twoVersions(t, &route.Split{Revisions: []uint64{2}, Percent: 50, Recall: recall})
			got := r.askRevisions("browser")
			if hasCookie := got.Get("Set-Cookie") != ""; got.Get("Task") == "" || hasCookie == recall {
				t.Errorf("got %v", got)
			}
		})
	}
}

func TestReportNamesFailuresWithoutTheirTokens(t *testing.T) {
	r := twoVersions(t, &route.Split{Revisions: []uint64{2}, Percent: 100})
	r.want(r.ask("http://shop.test/", nil), "200")
	for range route.MaxFailures + 1 {
		r.want(r.ask("http://shop.test/reset/T0ken?key=secret", nil), "500")
	}
	want := slices.Repeat([]route.Failure{{Revision: 2, Path: "/reset/*", Status: 500}}, route.MaxFailures)
	if report, _ := r.traffic("web").take(); !slices.Equal(report.Failures, want) {
		t.Errorf("got %v, want %v", report.Failures, want)
	}

	r.traffic("web").count(2, time.Millisecond, route.ClientGone, "/search", false)
	r.traffic("web").count(2, time.Minute, route.ClientGone, "/slow", false)
	want = []route.Failure{{Revision: 2, Path: "/slow", Status: route.ClientGone}}
	if report, _ := r.traffic("web").take(); !slices.Equal(report.Failures, want) {
		t.Errorf("the next report has %v, want %v", report.Failures, want)
	}
}
