package diagnose

import (
	"testing"

	"skein/manager/api/health"
)

func TestARollbackIsAdvisedOnce(t *testing.T) {
	const undo = "If it worked before: skein rollback shop"
	loop := health.Condition{Code: health.CrashLoop, Fix: undo, ObjectType: "service", Object: "worker"}

	for _, test := range []struct {
		name, changed string
		want          string
	}{
		{name: "another finding names the change", changed: "service worker"},
		{name: "it names that of another service", changed: "service web", want: undo},
	} {
		t.Run(test.name, func(t *testing.T) {
			found := about("service worker", problem("exited", Fix{}, "the program crashed"))
			found = append(found, about(test.changed, advice("last-change", Fix{}.WithNote(undo), "it changed image"))...)

			if got := withConditions(found, []health.Condition{loop})[0].Fix.Note; got != test.want {
				t.Errorf("the crash has the note %q, want %q", got, test.want)
			}
		})
	}
}
