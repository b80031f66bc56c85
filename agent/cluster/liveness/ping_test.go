package liveness_test

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"
)

func TestPing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &wire{nodes: map[string]*port{}}
		ports := []*port{w.node(t, 1), w.node(t, 2), w.node(t, 3)}
		time.Sleep(30 * time.Second)
		w.mu.Lock()
		ports[2].cut = true
		w.mu.Unlock()
		for _, want := range []map[string]bool{{"n2": true, "n3": false}, {"n2": true}} { // a dead node is not asked
			if got := ports[0].l.Ping(t.Context()); !maps.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			time.Sleep(time.Minute)
		}
		for _, p := range ports {
			p.cancel()
			<-p.stopped
		}
		time.Sleep(time.Minute)
	})
}
