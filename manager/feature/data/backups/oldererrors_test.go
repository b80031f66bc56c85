package backups

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api/backup"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const olderError = `node a: ["mysql" "-phunter22"] exited with 2: "denied"`

func TestStatusHasNoStoredArguments(t *testing.T) {
	tests := []struct {
		name   string
		stored state
	}{
		{"backup", state{Save: track{Error: olderError}}},
		{"verification", state{Verify: track{Error: olderError}, VerifyUnscheduled: true}},
		{"earlier run", state{Runs: []backup.Run{{Error: olderError}}}},
		{"note of a good run", state{Runs: []backup.Run{{Note: olderError}}}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t)
			w.commit(targets.Put("old", target{}))
			w.commit(states.Put("old/", test.stored))

			var shown string
			w.must(w.Store.View(func(tx store.ReadTx) { shown = fmt.Sprint(Statuses(tx, time.Now())) }))
			if strings.Contains(shown, "hunter22") || !strings.Contains(shown, "denied") {
				t.Errorf("want the cause and no password: %s", shown)
			}
		})
	}
}

func TestAnOlderNodesErrorKeepsItsKind(t *testing.T) {
	err := withoutArguments(errkind.Precondition("%s", olderError))
	if strings.Contains(err.Error(), "hunter22") || !errdefs.IsFailedPrecondition(err) {
		t.Errorf("want a failed precondition without the password: %v", err)
	}
}
