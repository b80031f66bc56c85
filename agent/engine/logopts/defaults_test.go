package logopts

import (
	"maps"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
)

func options(s string) map[string]string {
	m := map[string]string{}
	for _, kv := range strings.Fields(s) {
		k, v, _ := strings.Cut(kv, "=")
		m[k] = v
	}
	return m
}

func TestLogDefaults(t *testing.T) {
	for _, tc := range []struct{ nodeDriver, nodeOptions, driver, options, wantDriver, want string }{
		{"", "", "", "", "json-file", "max-size=20m max-file=5"},
		{"", "", "json-file", "tag=x", "json-file", "tag=x max-size=20m max-file=5"},
		{"", "", "", "max-size=1m", "json-file", "max-size=1m"},
		{"", "", "", "max-size=-1", "json-file", "max-size=-1"},
		{"", "", "local", "", "local", ""},
		{"", "", "none", "", "none", ""},
		{"", "max-size=5m mode=non-blocking", "", "mode=blocking", "json-file", "max-size=5m mode=blocking"},
		{"local", "max-file=2", "", "", "local", "max-file=2"},
		{"local", "max-file=2", "json-file", "", "json-file", "max-size=20m max-file=5"},
	} {
		d := Defaults{Driver: tc.nodeDriver, Options: options(tc.nodeOptions)}
		got := d.Fill(container.LogConfig{Type: tc.driver, Config: options(tc.options)})
		if got.Type != tc.wantDriver || !maps.Equal(got.Config, options(tc.want)) {
			t.Errorf("node %q %q, container %q %q: got %s %v, want %s %s", tc.nodeDriver, tc.nodeOptions, tc.driver, tc.options, got.Type, got.Config, tc.wantDriver, tc.want)
		}
		if _, err := Parse(got); err != nil {
			t.Errorf("%s %v: %v", got.Type, got.Config, err)
		}
	}
	if err := (Defaults{Driver: "splunk"}).Check(); err == nil || !strings.Contains(err.Error(), "splunk") {
		t.Errorf("driver splunk: %v", err)
	}
	if err := (Defaults{Options: options("colour=red")}).Check(); err == nil || !strings.Contains(err.Error(), "colour") {
		t.Errorf("option colour: %v", err)
	}
}
