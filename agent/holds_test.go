package agent

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/runtime/immutable"
)

type lastTables struct{ atomic.Pointer[Tables] }

func (l *lastTables) SetTables(_ context.Context, t Tables) map[string]error {
	l.Store(&t)
	return nil
}

func TestHoldsExpireWithoutALeader(t *testing.T) {
	holding := func(task string) *Tables {
		service := &api.ServiceEndpoint{Hold: &api.PortHold{TaskId: task, Ports: []uint32{80}}}
		table := Table{Services: immutable.From(map[string]*api.ServiceEndpoint{"web": service})}
		return &Tables{Mesh: table, Networks: map[string]Table{"net": table}}
	}
	for _, tt := range []struct {
		name  string
		next  string // the task of the hold that is sent 20 s after that of "old"
		lasts time.Duration
	}{
		{"the same hold is sent again", "old", 10 * time.Second},
		{"another hold follows", "new", 30 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var sent, applied lastTables
				expect := func(tables *lastTables, held bool) {
					t.Helper()
					synctest.Wait()
					for _, id := range []string{api.MeshTable, "net"} {
						if hold := tables.Load().table(id).Services.Get("web").Hold; (hold != nil) != held {
							t.Errorf("table %s has the hold %v, want one: %v", id, hold, held)
						}
					}
				}
				sent.Store(holding("old"))
				p := newApplier(&applied, func() (Tables, bool) { return *sent.Load(), true }, slog.New(slog.DiscardHandler))
				go func() { _ = p.run(t.Context()) }()

				time.Sleep(20 * time.Second)
				sent.Store(holding(tt.next))
				p.poke()
				time.Sleep(tt.lasts - time.Second)
				expect(&applied, true)

				time.Sleep(time.Second)
				expect(&applied, false)
				p.poke()
				expect(&applied, false)
				expect(&sent, true)
			})
		})
	}
}
