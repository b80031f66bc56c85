package feature

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

func TestAsk(t *testing.T) {
	tests := []struct {
		name  string
		state string
		level uint32
		takes time.Duration
		want  string
	}{
		{name: "it responds", level: api.FeatureLevel, want: "<nil>"},
		{name: "the previous release", level: api.MinLevel, want: "<nil>"},
		{name: "down", state: "down", level: api.FeatureLevel, want: "it is down"},
		{name: "too old", level: api.MinLevel - 1, want: "it runs a version before " + api.PreviousRelease + ": upgrade it with: skein upgrade --node n1"},
		{name: "too slow", level: api.FeatureLevel, takes: time.Minute, want: "it did not respond in time"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				open := 0
				nodes := Nodes[any]{Connect: func(*store.Node) (any, func(), error) {
					open++
					return nil, func() { open-- }, nil
				}}
				node := &store.Node{Hostname: "n1", FeatureLevel: test.level, Status: &api.NodeStatus{State: test.state}}

				err := nodes.Ask(t.Context(), node, time.Second, func(ctx context.Context, _ any) error {
					select {
					case <-time.After(test.takes):
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				})
				if fmt.Sprint(err) != test.want || open != 0 {
					t.Errorf("got %v and %d open connections, want %v", err, open, test.want)
				}
			})
		})
	}
}
