package backups

import (
	"testing"
	"time"

	"skein/manager/api/backup"
)

// A restored cluster always finds such a run: the one that saved its state.
func TestAnInterruptedBackupOfTheStateIsRepeated(t *testing.T) {
	s := &saver{Backups: newWorld(t).Backups, job: &job{Policy: backup.Policy{Volume: stateSubject, To: "nas"}}}
	if s.madeSince(t.Context(), time.Time{}) {
		t.Error("it counts as made")
	}
}
