package route

import (
	"testing"
	"time"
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
