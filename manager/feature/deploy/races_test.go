package deploy

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

// overtaking lets another write come between the making of a stack's first deploy and its proposal.
type overtaking struct {
	*storetest.Loopback
	stack   string
	other   func()
	hasCome atomic.Bool
}

func (o *overtaking) Propose(ctx context.Context, txns []*api.Txn) (uint64, []error, error) {
	putsStack := func(change *api.Change) bool { return change.GetPutDocument().GetId() == ledger.Stacks.ID(o.stack) }
	if slices.ContainsFunc(txns[0].Changes, putsStack) && o.hasCome.CompareAndSwap(false, true) {
		o.other()
	}
	return o.Loopback.Propose(ctx, txns)
}

// A stack's first deploy forgets the oldest removed stack, so two of them delete the same history.
func TestTwoFirstDeploysForgetOneHistory(t *testing.T) {
	late := &overtaking{stack: "late"}
	newStore := func(t *testing.T) *store.Store {
		s, log := storetest.New()
		storetest.PutCluster(t, s, nil)
		late.Loopback = log
		s.SetProposer(late)
		return s
	}

	inClusterOf(t, newStore, func(c *cluster) {
		deployEmpty := func(stack string) {
			c.await(ask[project.Deploy](c, post+"apply", stack, shop()), project.Succeeded)
		}
		for i := range ledger.KeptRemoved + 1 {
			deployEmpty(fmt.Sprint("branch", i))
		}

		late.other = func() { deployEmpty("early") }
		deployEmpty("late")

		if !late.hasCome.Load() {
			c.Error("the deploys have not raced")
		}
	})
}
