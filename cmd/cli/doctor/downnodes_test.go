package doctor

import (
	"fmt"
	"testing"

	"skein/manager/api/checkup"
)

func TestFoldDownNodes(t *testing.T) {
	type findings = []checkup.Finding
	node := findings{{Object: "n2", DownNode: "2", Details: []string{"timeout"}}}
	db := checkup.Finding{Object: "db", DownNode: "2", Details: []string{"timeout", "db.1"}}
	pg := checkup.Finding{Object: "pg", DownNode: "2"}
	crash := checkup.Finding{Object: "web"}

	for _, c := range []struct {
		name             string
		found, summaries findings
		want             string
	}{
		{"the machine comes first, with each detail once", findings{crash, db, pg}, node, "n2[timeout db.1] web[] "},
		{"another machine", findings{pg, {Object: "cache", DownNode: "3"}}, node, "n2[timeout] cache[] "},
		{"log lines", findings{pg, {Object: "db", DownNode: "2", Logs: []string{"bye"}}}, node, "n2[timeout] db[] "},
		{"filtered out", findings{crash}, node, "web[] "},
		{"an older daemon", findings{db, pg}, nil, "db[timeout db.1] pg[] "},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got string
			for _, f := range foldDownNodes(checkup.Answer{Findings: c.found, DownNodes: c.summaries}) {
				got += fmt.Sprintf("%s%v ", f.Object, f.Details)
			}
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
