package output

import (
	"strings"
	"testing"
)

func TestPrint(t *testing.T) {
	type job struct{ Name, State string }
	table := Table[job]{Header: []string{"NAME", "LAST RUN"}, Row: func(j job) []string { return []string{j.Name, j.State} }}
	list := []job{{"web", "ok"}, {"webmail", "not ok"}, {"db", "\x1b[2J\t\u202e"}}
	for _, c := range []struct {
		o    Options
		want string
	}{
		{Options{}, "NAME      LAST RUN\nweb       ok\nwebmail   not ok\ndb        \\x1b[2J\\t\\u202e\n"},
		{Options{Quiet: true, Filters: []string{"name=web"}}, "web\nwebmail\n"},
		{Options{Quiet: true, Filters: []string{"last-run=OK"}}, "web\n"},
		{Options{Quiet: true, Filters: []string{"name=db", "name=web", "last-run!=not*"}}, "web\ndb\n"},
		{Options{Format: "json", Filters: []string{"name=x"}}, "[]\n"},
		{Options{Format: `table {{.Name}}\t{{upper .State}}`, Filters: []string{"name=w"}}, "web       OK\nwebmail   NOT OK\n"},
		{Options{Filters: []string{"state=ok"}}, `invalid filter "state=ok": want KEY=VALUE or KEY!=VALUE with one of the keys name, last-run`},
		{Options{Format: "yaml"}, `format "yaml" is unknown: want table or json, or a template such as '{{json .}}'`},
	} {
		var b strings.Builder
		if err := table.Print(&b, &c.o, list); err != nil {
			b.WriteString(err.Error())
		}
		if b.String() != c.want {
			t.Errorf("%+v: got %q, want %q", c.o, b.String(), c.want)
		}
	}
}
