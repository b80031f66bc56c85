package stack

import (
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestARefusalOfTheFilesHasNoVariables(t *testing.T) {
	inDir(t, "a.yml", webWith(`stop_grace_period: "${DB_PASSWORD}"`), ".env", "DB_PASSWORD=hunter2")
	options := Options{Name: "compose", Record: func() (*project.Record, error) { return &project.Record{}, nil }}
	d := &Deployment{cluster: testCluster(), Options: options, cli: &terminal{}}
	source := must(Open(Input{Files: []string{"a.yml"}, Reader: readerCompose}))
	refusal := d.prepare(t.Context(), source)
	shown := d.confidential(source).Error(refusal)
	if shown == nil || strings.Contains(shown.Error(), "hunter2") || !strings.Contains(shown.Error(), "(hidden)") {
		t.Errorf("got %v", shown)
	}
}
