package volumes_test

import (
	"testing"

	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestMayExist(t *testing.T) {
	listing := func(names ...string) *volumepb.ReportRequest {
		return &volumepb.ReportRequest{NodeId: "b", Untracked: &volumepb.Untracked{Names: names}}
	}
	type reports []*volumepb.ReportRequest

	for _, test := range []struct {
		name       string
		ofB        reports
		then       string
		want       bool
		wantCopies int
	}{
		{name: "no node has it", ofB: reports{listing("other")}},
		{name: "on a file server", ofB: reports{listing(), listing("data")}, want: true},
		{name: "removed again", ofB: reports{listing("data"), listing()}},
		{name: "its node is down", ofB: reports{listing("data")}, then: "down b", want: true},
		{name: "its node is removed", ofB: reports{listing("data")}, then: "node-rm b"},
		{name: "a local volume", ofB: reports{{NodeId: "b", Found: found("x", "1"), Untracked: &volumepb.Untracked{}}}, want: true, wantCopies: 1},
		{name: "a node has yet to report", want: true},
		{name: "a node can no longer list them all", ofB: reports{listing(), {NodeId: "b"}}, want: true},
		{name: "no report since a recovery", ofB: reports{listing()}, then: "recover", want: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := emptyCluster(t)
			for _, r := range append(test.ofB, &volumepb.ReportRequest{NodeId: "a", Untracked: &volumepb.Untracked{}}) {
				c.change(func(k *volumes.Catalog) error {
					k.Report(r)
					return nil
				})
			}
			if test.then != "" {
				c.play(test.then)
			}

			c.store.View(func(tx store.ReadTx) {
				k := volumes.Open(tx, nil)
				if got := k.MayExist("data"); got != test.want {
					t.Errorf("may exist: %v, want %v", got, test.want)
				}
				if got := len(k.Copies("data")); got != test.wantCopies {
					t.Errorf("%d copies, want %d", got, test.wantCopies)
				}
			})
		})
	}
}
