package users

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestAUseIsWrittenOnceAndHoldsUpNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, proposer := storetest.New()
		storetest.NewCluster(t, nil).View(func(tx store.ReadTx) {
			storetest.Commit(t, st, &api.Change{Kind: &api.Change_PutCluster{PutCluster: tx.Cluster()}})
		})
		storetest.Commit(t, st, tokensInUse.Put("removed-token", struct{}{}))
		s := New(st, func(context.Context) error { return nil })
		go s.RecordUses(t.Context(), slog.New(slog.DiscardHandler))
		token := setOnlyToken(t, s, api.ProofSecret, 90*day)
		time.Sleep(50 * day)
		writesBefore := len(proposer.Log())

		proposer.SetError(storetest.ErrNoLeader())
		began := time.Now()
		for range 2 * maxQueuedUses {
			expect(t, nil)(s.Authenticate(t.Context(), token.Proof))
		}
		if waited := time.Since(began); waited != 0 {
			t.Errorf("requests waited for %v of virtual time", waited)
		}
		synctest.Wait()

		proposer.SetError(nil)
		synctest.Sleep(retryUseAfter)
		st.View(func(tx store.ReadTx) {
			if got := tokensInUse.Names(tx, ""); !slices.Equal(got, []string{token.Id}) {
				t.Errorf("in use: %q, want only %s", got, token.Id)
			}
		})

		expect(t, nil)(s.Authenticate(t.Context(), token.Proof))
		synctest.Wait()
		if writes := len(proposer.Log()) - writesBefore; writes != 1 {
			t.Errorf("%d writes, want one", writes)
		}
	})
}
