package feature

import (
	"fmt"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/store/storetest"
)

func TestWaitsForAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storetest.NewCluster(t, nil)
		wait := Changes(Env{Store: s}).Routes["GET /skein/changes"]
		takes := func(after uint64, want time.Duration) {
			t.Helper()
			begun := time.Now()
			got, err := wait(t.Context(), Request{Query: url.Values{"after": {fmt.Sprint(after)}}})
			if err != nil || got != (endpoint.StateVersion{Version: s.Version()}) || time.Since(begun) != want {
				t.Errorf("after %d: %v, %v in %v, want %d in %v", after, got, err, time.Since(begun), s.Version(), want)
			}
		}
		takes(0, 0)
		takes(s.Version()+100, 0) // of the cluster before a restore
		takes(s.Version(), maxWait)
		time.AfterFunc(time.Second, func() {
			storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: api.NewID(), Role: api.RoleWorker, Availability: "active"}}})
		})
		takes(s.Version(), time.Second)
	})
}
