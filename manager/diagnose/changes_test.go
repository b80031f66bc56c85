package diagnose

import (
	"strings"
	"testing"

	"skein/manager/api/specfields"
)

func TestChangesHaveTheUsersWords(t *testing.T) {
	container := func(fields string) string { return `{"TaskTemplate":{"ContainerSpec":{` + fields + `}}}` }
	for _, c := range []struct{ before, after, want string }{
		{container(`"Env":["A=1","B=1"]`), container(`"Env":["A=2","B=2"]`), "environment (A, B)"},
		{container(`"Env":["B=1","C=1"]`), container(`"Env":["A=1","B=1","C=1"]`), "environment (A)"},
		{`{}`, container(`"Image":"web:2","Args":["a","b"]`), "command, image"},
		{`{}`, container(`"TTY":true`), "tty"},
		{`{}`, `{"Labels":{"skein.routes.max-concurrency":"4"}}`, ""},
		{`{"Mode":{"Replicated":{"Replicas":2}}}`, `{"Mode":{"Replicated":{"Replicas":10}}}`, ""},
		{`{"Labels":{"skein.autoscale.max":"3"}}`, `{"Labels":{"skein.autoscale.max":"12"}}`, ""},
		{`{"Labels":{"skein.autoscale.max":"12"}}`, `{"Labels":{"skein.autoscale.max":"3"}}`, "x-skein settings"},
		{`{}`, `{"Labels":{"skein.backup.pg.to":"safe"}}`, ""},
		{`{}`, `{"Labels":{"skein.backup.pg.to":"safe","skein.routes.0.host":"a.test"}}`, "routes"},
	} {
		changes := specfields.History([]byte(c.before), []byte(c.after), nil)
		if got := strings.Join(suspectChanges(changes), ", "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestARollbackIsToldOnce(t *testing.T) {
	for message, end := range map[string]string{
		"rollback completed":                              "back",
		"rollback completed: stack rolled back due to x":  "back due to x",
		"rollback completed: update rolled back due to x": "back due to x",
		"other words": "back: other words",
	} {
		if got := describeRollback(message); strings.Count(got, "roll") != 1 || !strings.HasSuffix(got, end) {
			t.Errorf("%q: got %q", message, got)
		}
	}
}
