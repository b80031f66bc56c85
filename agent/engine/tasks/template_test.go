package tasks

import (
	"strings"
	"testing"

	"skein/manager/api"
)

func TestTemplateValues(t *testing.T) {
	for slot, want := range map[uint64]string{1: "primary front web-1", 2: "replica front web-2", 0: "replica front web-n"} {
		x := expander{a: &api.Assignment{Slot: slot, NodeId: "n", ServiceName: "web", ServiceLabelsJson: []byte(`{"tier":"front"}`)}}
		got := x.expand(`{{if eq .Task.Slot "1"}}primary{{else}}replica{{end}} {{.Service.Labels.tier}} {{join "-" .Service.Name .Task.Slot}}`)
		if x.err != nil || got != want {
			t.Errorf("slot %d: %q, %v, want %q", slot, got, x.err, want)
		}
	}
}

func TestVariables(t *testing.T) {
	x := expander{a: &api.Assignment{Slot: 2}}
	for kv, want := range map[string]string{"A={{.Task.Slot}}": "A=2", "A=x{{y": "A=x{{y", "A={{ .Suffix }}": "A={{ .Suffix }}", `A={{"{{"}}`: "A={{"} {
		if got := x.variable(kv); got != want || x.err != nil {
			t.Errorf("%s: %q, %v, want %q", kv, got, x.err, want)
		}
	}
	x.variable("SALT={{if eq .Task.Slot 2}}{{.hunter2}}{{end}}")
	if x.err == nil || strings.Contains(x.err.Error(), "hunter2") || !strings.Contains(x.err.Error(), "SALT") {
		t.Errorf("want an error with the name and without the value: %v", x.err)
	}
}

// Contents of configs and secrets know no more than other templates do, and a secret's is not in the error.
func TestContentTemplatesAreBounded(t *testing.T) {
	lookup := func(string, string) (string, error) { return "", nil }
	for _, secret := range []bool{false, true} {
		x := expander{a: &api.Assignment{Slot: 1}, lookup: lookup, secret: secret}
		x.expand(`hunter2 {{range .Task}}{{range $.Task}}hunter3{{end}}{{end}}`)
		if x.err == nil {
			t.Fatalf("a loop was expanded (secret: %v)", secret)
		}
		if got := strings.Contains(x.err.Error(), "hunter3"); got == secret || strings.Contains(x.err.Error(), "hunter2") {
			t.Errorf("secret: %v, error: %v", secret, x.err)
		}
	}
}
