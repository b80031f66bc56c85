package feature

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"skein/manager/api"
	"skein/manager/store"
)

func TestAsk(t *testing.T) {
	const level = 12

	tests := []struct {
		name     string
		state    string
		level    uint32
		takes    time.Duration
		response error
		want     error
	}{
		{name: "it responds", level: level},
		{name: "down", state: "down", level: level, want: errNodeDown},
		{name: "a lower level", level: level - 1, want: errOlderNode},
		{name: "an unknown method", level: level, response: status.Error(codes.Unimplemented, "unknown"), want: errOlderNode},
		{name: "too slow", level: level, takes: time.Minute, want: errSlowNode},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				open := 0
				nodes := Nodes[any]{Connect: func(*store.Node) (any, func(), error) {
					open++
					return nil, func() { open-- }, nil
				}}
				node := &store.Node{FeatureLevel: test.level, Status: &api.NodeStatus{State: test.state}}

				err := nodes.Ask(t.Context(), node, level, time.Second, func(ctx context.Context, _ any) error {
					select {
					case <-time.After(test.takes):
						return test.response
					case <-ctx.Done():
						return ctx.Err()
					}
				})
				if !errors.Is(err, test.want) || open != 0 {
					t.Errorf("got %v and %d open connections, want %v", err, open, test.want)
				}
			})
		})
	}
}
