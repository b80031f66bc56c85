package deploy

import (
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestChangesSayEachThingOnce(t *testing.T) {
	changes := []project.Change{
		{Kind: "service", Name: "db", Action: project.Create, Image: "postgres", Ports: []string{"1:1/tcp (only on ::1)"},
			Fields: []project.Field{{Path: "Labels.skein.ports.1:1/tcp", New: "::1"}}},
		{Kind: "service", Name: "web", Action: project.Update, Fields: []project.Field{
			{Path: "Labels.skein.routes.0.retries", Title: "retries", New: "5"},
		}},
	}
	for _, name := range []string{"a", "b", "c", "d"} {
		changes = append(changes, project.Change{Kind: project.KindFile, Name: "./conf/" + name, Action: project.Create})
	}
	const want = `+ service db
    image: postgres
    ports: 1:1/tcp (only on ::1)
~ service web
    retries: 2 (default) → 5
+ file ./conf/* (4 files)
`
	var got strings.Builder
	printChanges(&got, changes)
	if got.String() != want {
		t.Errorf("got:\n%swant:\n%s", &got, want)
	}
}
