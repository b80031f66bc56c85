package route

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"
)

func TestQueueOptions(t *testing.T) {
	tests := []struct {
		name, limit, timeout string
		want                 time.Duration
		isRefused            bool
	}{
		{name: "a route of an earlier release keeps its form"},
		{name: "the default", limit: "4", want: 5 * time.Second},
		{name: "a timeout", limit: "4", timeout: "2s", want: 2 * time.Second},
		{name: "the limit is turned off", limit: "0", timeout: "2s"},
		{name: "a timeout alone", timeout: "2s", isRefused: true},
		{name: "a negative limit", limit: "-1", isRefused: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			labels := map[string]string{Label: "shop.test"}
			for option, value := range map[string]string{"max-concurrency": test.limit, "queue-timeout": test.timeout} {
				if value != "" {
					labels[Label+"."+option] = value
				}
			}

			routes, err := Parse(labels)
			if (err != nil) != test.isRefused || err == nil && routes[0].QueueTimeout != test.want {
				t.Errorf("got %+v, %v", routes, err)
			}
		})
	}
}

func TestScriptsWaitLongerOnlyByDefault(t *testing.T) {
	const longer = 15 * time.Second
	tests := []struct {
		name, options string
		want          []time.Duration
	}{
		{"no limit", "", []time.Duration{0, 0}},
		{"a limit for all routes", "max-concurrency=4", []time.Duration{longer, longer}},
		{"a limit for one route", "1.max-concurrency=4", []time.Duration{0, longer}},
		{"the default is written out", "max-concurrency=4 queue-timeout=5s", []time.Duration{0, 0}},
		{"no queue on one route", "max-concurrency=4 0.queue-timeout=0", []time.Duration{0, longer}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			spec := &swarm.ServiceSpec{}
			spec.Labels = map[string]string{Key(0, "host"): "a.test", Key(1, "host"): "b.test"}
			for option := range strings.FieldsSeq(test.options) {
				name, value, _ := strings.Cut(option, "=")
				spec.Labels[Label+"."+name] = value
			}

			routes := ForProxies(spec)
			var got []time.Duration
			for i := range routes {
				got = append(got, routes[i].ScriptQueueTimeout)
				routes[i].ScriptQueueTimeout = 0
			}

			if !slices.Equal(got, test.want) {
				t.Errorf("scripts wait for %v, want %v", got, test.want)
			}
			if compared := OfSpec(spec); !reflect.DeepEqual(compared, routes) {
				t.Errorf("versions are compared by %+v, want %+v", compared, routes)
			}
		})
	}
}
