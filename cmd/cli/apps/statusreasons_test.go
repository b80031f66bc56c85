package apps

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/health"
)

func TestLinesUnderAService(t *testing.T) {
	const (
		name = "kanboard_web"
		see  = "  See: skein why " + name + "\n"
	)
	update := health.Reason{Code: health.Updating, State: health.Healthy, Text: "it updates"}
	stopWait := health.Reason{Code: health.AwaitsStop, State: health.Healthy, Text: "it waits", Fix: "Start first."}
	starting := health.Reason{Code: health.Starting, State: health.Down, Text: "it starts"}
	closed := health.Reason{Code: health.PortsClosed, State: health.Down, Text: "it refuses", Fix: "Correct it."}
	requests := health.Reason{Code: health.Requests, State: health.Degraded, Text: "it fails", Log: "oops"}

	for _, tt := range []struct {
		name    string
		reasons []health.Reason
		want    string // "": the service gets no line
	}{
		{name: "at rest"},
		{name: "advice without a fix", reasons: []health.Reason{update}, want: "it updates\n"},
		{name: "a problem with a fix", reasons: []health.Reason{closed}, want: "it refuses\n  Correct it.\n" + see},
		{name: "starting", reasons: []health.Reason{starting}, want: "it starts\n" + see},
		{name: "a wait for a stop explains the start", reasons: []health.Reason{starting, stopWait}, want: "it waits\n  Start first.\n" + see},
		{name: "a log line follows its reason", reasons: []health.Reason{requests, update}, want: "it updates\n" + name + ": it fails\n  Log: oops\n" + see},
		{name: "texts are escaped", reasons: []health.Reason{{State: health.Healthy, Text: "a\x1bb", Fix: "c\x1bd"}}, want: `a\x1bb` + "\n" + `  c\x1bd` + "\n" + see},
	} {
		for view, args := range map[string][]string{"all apps": nil, "its app": {"kanboard"}, "itself": {name}, "another app": {"shop"}} {
			t.Run(tt.name+", "+view, func(t *testing.T) {
				r := readRecording(t)
				r.Apps[0].Services[1].Reasons = tt.reasons

				_, stdout := r.status(t, args)

				_, rest, _ := strings.Cut(stdout+"\n", "\n"+name+": ")
				got, _, hasLines := strings.Cut(rest, "\n\n")
				if hasLines {
					got += "\n"
				}
				want := tt.want
				if view == "another app" {
					want = ""
				}
				if got != want {
					t.Errorf("want %q in:\n%s", want, stdout)
				}
			})
		}
	}
}

func TestAdviceForManyServicesIsSaidOnce(t *testing.T) {
	lost := health.Reason{Code: health.SpreadLost, State: health.Healthy, Text: "no replica runs in zone=b", Fix: "Rebalance."}
	var shown []service
	for i := range 300 {
		shown = append(shown, service{Service: health.Service{Name: fmt.Sprint("s", i), Reasons: []health.Reason{lost}}})
	}

	var out strings.Builder
	printReasons(&out, shown)

	const want = "\ns0, s1, s2, s3, s4, s5, s6, s7, s8, s9, 290 more: no replica runs in zone=b\n  Rebalance.\n  See: skein why s0\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
