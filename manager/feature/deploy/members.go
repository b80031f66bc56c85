// This file is what plans and deploys say and do about member sets. The orchestrator enforces their rule.

package deploy

import (
	"context"
	"fmt"
	"time"

	"skein/manager/api/memberset"
	"skein/manager/feature"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

func (s *server) listMemberSets(context.Context, feature.Request) (sets []memberset.Set, _ error) {
	err := s.Store.View(func(tx store.ReadTx) { sets = orchestrator.MemberSets(tx, time.Now()) })
	return sets, err
}

// heldOnNode says why members would stay on a drained node, given the sets before and after the forecast of the drain.
func heldOnNode(before, after []memberset.Set, nodeID string) (held []string) {
	for _, hold := range memberset.LastingHolds(before, nodeID) {
		held = append(held, hold.String())
	}
	if held != nil {
		return held
	}
	for _, hold := range memberset.LastingHolds(after, nodeID) {
		held = append(held, fmt.Sprintf("%s keeps running, because the drain takes down %s, another member of set %s", hold.Member.Name, hold.For.Name, hold.Set))
	}
	return held
}
