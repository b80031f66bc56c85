package answers

import (
	"testing"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

func TestVerdict(t *testing.T) {
	app := &store.Service{ServiceRecord: &api.ServiceRecord{Id: "id", Name: "app"}}
	keeps := hold{update: updatestate.HoldCapacity}
	recalls := hold{update: updatestate.HoldCapacity, recall: &route.Split{Recall: true}}
	about := func(kind findingKind, held hold) finding {
		return finding{kind: kind, holds: map[*store.Service]hold{app: held}}
	}

	type result struct {
		fails, waits, unproven bool
		held                   hold
	}
	for _, tt := range []struct {
		name     string
		findings []finding
		want     result
	}{
		{"no objection", []finding{{}, {notes: []string{"note"}}}, result{}},
		{"no new task", []finding{about(noNewTask, keeps)}, result{unproven: true, held: keeps}},
		{"unheard", []finding{{}, about(unheard, keeps)}, result{waits: true, unproven: true, held: keeps}},
		{"the stronger hold counts", []finding{about(doubted, recalls), about(doubted, hold{})}, result{waits: true, unproven: true, held: recalls}},
		{"a fault ends all waiting", []finding{about(doubted, keeps), faultFound(&Fault{})}, result{fails: true, unproven: true}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			rec := &Record{Doubted: []string{"of an earlier look"}}
			out := verdict(rec, tt.findings)

			got := result{rec.Fault != nil, len(out.Waits) > 0, rec.Unproven("app"), out.holds["id"]}
			if got != tt.want {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
}
