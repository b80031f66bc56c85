package decisions

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/events"

	"skein/manager/api"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/storetest"
)

func TestEachIsOneEventAndTheNewestAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storetest.NewCluster(t, nil)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var reasons []string
		go Publish(ctx, s, func(e events.Message) { reasons = append(reasons, e.Actor.Attributes["reason"]) })
		go func() { _ = New(feature.Env{Store: s}).Run(ctx) }()
		synctest.Wait()
		storetest.Commit(t, s, decision.Record(api.Decision{Time: time.Now().Add(-time.Hour), Object: "quiet", Reason: "replayed"}))
		const n = kept + kept/10
		for i := range n {
			storetest.Commit(t, s, decision.Record(api.Decision{Time: time.Now(), Reason: strconv.Itoa(i) + "\x1b\n"}))
			time.Sleep(time.Second)
		}
		synctest.Wait()
		if len(reasons) != n || reasons[0] != "0" {
			t.Errorf("%d events, want %d from 0 on", len(reasons), n)
		}
		s.View(func(tx store.ReadTx) {
			if list := decision.List(tx); len(list) != kept || list[0].Object != "quiet" || list[kept-1].Reason != strconv.Itoa(n-1) {
				t.Errorf("%d are kept, the last is %v", len(list), list[len(list)-1])
			}
		})
	})
}
