package feature

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/backoff"
)

func TestAPersonsJobGoesBeforeTheOneThatItCancels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests = 100
		state, _ := storetest.New()
		jobs := NewJobs(backoff.Doubling{First: time.Second, Max: time.Minute})
		var starts atomic.Int32
		planned := Job{Names: []string{"data"}, Run: func(ctx context.Context) error {
			starts.Add(1)
			<-ctx.Done()
			return nil
		}}
		plan := func(store.ReadTx) []Job {
			if starts.Load() > 2*requests { // so that a fault ends in a message
				return nil
			}
			return []Job{planned}
		}
		go jobs.Run(t.Context(), Env{Store: state, Log: slog.New(slog.DiscardHandler)}, plan)
		for range requests {
			synctest.Wait()
			if err := jobs.Do(t.Context(), Job{Names: planned.Names, Run: func(context.Context) error { return nil }}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if got := starts.Load(); got != requests+1 {
			t.Errorf("the planned job started %d times around %d requests", got, requests)
		}
	})
}
