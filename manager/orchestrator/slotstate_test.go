package orchestrator

import (
	"strings"
	"testing"

	"skein/manager/store"
)

// Each case begins with one running task of the service web on the node a. The controllers deal with the commands of settled, and have
// not yet seen those of unseen.
func TestSlotStates(t *testing.T) {
	const single = "replicas=1"
	const update = "service web image=v2; agents; agents; agents;"
	starting := progress{made: true, busy: true, coming: true, watched: true}

	for _, tt := range []struct {
		name, service   string
		settled, unseen string
		want            slotState
		countsAs        progress
	}{
		{name: "a node that is allowed only now", service: "global constraint=node.id==b", unseen: "service web constraint=", want: slotUnused},
		{name: "back from a drain", service: "global", settled: "node a drain; agents;", unseen: "node a active",
			want: slotEmpty, countsAs: progress{coming: true}},
		{name: "back from a drain, after a failed attempt", service: "global",
			settled: update + "status web.a failed; node a drain; agents;", unseen: "service web label=x; node a active",
			want: slotEmptyAfterFailure, countsAs: progress{dirty: true, turn: turnOfBroken}},
		{name: "an old version serves", service: single, unseen: "service web image=v2",
			want: slotOutdated, countsAs: progress{dirty: true, turn: turnOfServing}},
		{name: "an old version was given up", service: "restart=none", settled: "status web.1 failed;", unseen: "service web image=v2",
			want: slotOutdated, countsAs: progress{dirty: true, turn: turnOfBroken}},
		{name: "a new task was called off beside the old one", service: "u.order=start-first",
			settled: "service web image=v2;", unseen: "stop web.1",
			want: slotOutdated, countsAs: progress{dirty: true, turn: turnOfServing, coming: true}},
		{name: "an edit of a paused update", service: single, settled: update + "status web.1 failed;", unseen: "service web label=x",
			want: slotFailedEarlier, countsAs: progress{dirty: true, turn: turnOfBroken}},
		{name: "an old version crashes", service: single, unseen: "service web image=v2; status web.1 failed",
			want: slotOldCrashed, countsAs: progress{dirty: true, turn: turnOfBroken, coming: true}},
		{name: "the current version crashes", service: single, unseen: "status web.1 failed",
			want: slotLost, countsAs: progress{coming: true}},
		{name: "an old version loses its node", service: single, unseen: "service web image=v2; node a remove",
			want: slotLost, countsAs: progress{coming: true}},
		{name: "no restart is wanted", service: "restart=none", settled: "status web.1 failed;", want: slotFinished},
		{name: "the only node is removed during an update", service: single, settled: "service web force=1; agents; node a remove;",
			want: slotWithoutNode, countsAs: progress{made: true, stranded: true}},
		{name: "a new task starts", service: single, settled: "service web force=1;", want: slotOccupied, countsAs: starting},
		{name: "a new task is up", service: single, settled: update, want: slotOccupied, countsAs: progress{made: true, watched: true}},
		{name: "only a label is new", service: single, unseen: "service web label=x", want: slotOccupied},
		{name: "a drained node", service: "global", unseen: "service web image=v2; node a drain", want: slotSkipped},
		{name: "a paused node with the old version", service: "global", unseen: "service web image=v2; node a pause", want: slotPaused},
		{name: "a paused node that has the new task", service: "global", settled: "service web force=1;", unseen: "node a pause",
			want: slotPaused, countsAs: starting},
		{name: "a paused node whose new task was called off", service: "global u.order=start-first",
			settled: "service web image=v2;", unseen: "stop web.a; node a pause", want: slotPaused, countsAs: progress{made: true}},
		{name: "a node that cannot start the new task", service: "global", settled: "service web force=1;", unseen: "node a unfit=DISK_FULL",
			want: slotSuspended, countsAs: progress{made: true}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			sc := playCommands(t, nil, "node a; service web "+tt.service+"; agents; lineage;"+tt.settled+"advance 1s")
			for command := range strings.SplitSeq(tt.unseen, ";") {
				if command != "" {
					sc.command(command)
				}
			}

			sc.view(func(tx store.ReadTx) {
				svc := tx.Service("web")
				p := New().newPass(tx, svc, newSummary(svc, nil), sc.now)
				p.monitor = int64(configOf(p.svc).Monitor)
				p.loadAll()
				if svc.Spec.Mode.Global != nil {
					p.admitNodes()
				}

				s := p.slots[0]
				if got := p.shareOf(s).progress; s.state != tt.want || got != tt.countsAs {
					t.Errorf("got state %d and %+v, want %d and %+v:\n%s", s.state, got, tt.want, tt.countsAs, &sc.out)
				}
			})
		})
	}
}
