package consent

import (
	"testing"
	"time"

	"skein/manager/api/recoverypb"
)

func TestWhomANodeFollows(t *testing.T) {
	const own, recovered = 100, 200
	began := time.Unix(1000, 0)
	now := began.Add(AgreedAfter)
	claim := func(manager string, takeOver bool) *recoverypb.Claim {
		return &recoverypb.Claim{Generation: recovered, Manager: manager, TakeOver: takeOver}
	}
	called := func(manager string) func(*Gate) { return func(g *Gate) { g.Hear(claim(manager, false), true, began) } }
	refused := func(g *Gate) {
		called("spare")(g)
		g.Lives(own, began)
	}
	takenOver := func(g *Gate) {
		refused(g)
		g.Hear(claim("spare", true), false, began)
		called("spare")(g)
	}
	three := func(leaderless time.Duration) Node {
		return Node{Generation: own, Leaderless: leaderless, Managers: []string{"a", "b", "c"}}
	}
	led := Node{Generation: own, Led: true, Leaderless: time.Hour, Managers: []string{"a"}}
	for name, c := range map[string]struct {
		before func(*Gate)
		node   Node
		want   bool
	}{
		"with a leader":                     {called("a"), led, false},
		"in an election":                    {called("a"), three(recoverypb.FollowSoon - 1), false},
		"forced, after a lost quorum":       {called("a"), three(recoverypb.FollowSoon), true},
		"in the only manager's reboot":      {called("spare"), Node{Generation: own, Leaderless: recoverypb.FollowAfter - 1, Managers: []string{"a"}}, false},
		"restored, after the time":          {called("spare"), three(recoverypb.FollowAfter), true},
		"at the only manager's address":     {called("a"), Node{Generation: own, Managers: []string{"a"}}, true},
		"the claimant sees a living leader": {func(g *Gate) { g.Hear(claim("a", false), false, began) }, three(time.Hour), false},
		"a drill, then a long outage":       {refused, three(time.Hour), false},
		"the same after a restart":          {func(g *Gate) { g.Refused = recovered }, three(time.Hour), false},
		"an older drill":                    {func(g *Gate) { g.Refused = recovered - 1 }, three(recoverypb.FollowAfter), true},
		"never called, too early":           {func(*Gate) {}, three(recoverypb.FollowAfter - 1), false},
		"taken over":                        {takenOver, three(recoverypb.FollowSoon), true},
		"taken over, in an election":        {takenOver, three(recoverypb.FollowSoon - 1), false},
		"taken over, with a leader":         {takenOver, led, false},
		"a take-over that was taken back": {func(g *Gate) {
			takenOver(g)
			g.Hear(claim("spare", false), false, began)
		}, three(time.Hour), false},
		"agreed":          {func(g *Gate) { g.Agree(claim("spare", false), began) }, led, true},
		"agreed long ago": {func(g *Gate) { g.Agree(claim("spare", false), began.Add(-agreedFor)) }, led, false},
		"a later recovery calls, too": {func(g *Gate) {
			g.Hear(&recoverypb.Claim{Generation: recovered + 1, Manager: "b"}, true, began)
			called("a")(g)
		}, three(time.Hour), false},
	} {
		var g Gate
		c.before(&g)
		got := g.Consent(c.node, now)
		if got.Allows(recovered) != c.want || !got.Allows(own) {
			t.Errorf("%s: consent %+v, want generation %d allowed: %v", name, got, recovered, c.want)
		}
	}
}
