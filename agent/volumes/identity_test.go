package volumes

import (
	"log/slog"
	"path/filepath"
	"testing"
)

func TestAVolumeWithoutAnIdentityGetsOne(t *testing.T) {
	const oldRecord = `{"Name":"data","Labels":{"app":"shop"}}`
	open := func(dir string) *Store {
		s, err := New(dir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}

	for _, test := range []struct {
		name   string
		record string       // "": it is a volume of Docker
		find   func(*Store) // nil: it is there when the daemon starts
		wantID bool
	}{
		{name: "of an earlier release", record: oldRecord, wantID: true},
		{name: "of Docker", wantID: true},
		{name: "anonymous", record: `{"Name":"data","Anonymous":true}`},
		{name: "mounted late, and found by a report", record: oldRecord, find: (*Store).Rescan, wantID: true},
		{name: "mounted late, and found by a claim", record: oldRecord, find: func(s *Store) { _ = s.Reload("data") }, wantID: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			s := open(dir)
			write(t, filepath.Join(dir, "data", dataDir, "file"), "rows", false)
			if test.record != "" {
				write(t, filepath.Join(dir, "data", recordFile), test.record, false)
			}

			if test.find == nil {
				s = open(dir)
			} else {
				test.find(s)
			}

			first, err := s.Get("data")
			if err != nil || (first.ID != "") != test.wantID {
				t.Fatalf("got %+v, %v, want an identity: %v", first, err, test.wantID)
			}
			if again, _ := open(dir).Get("data"); again.ID != first.ID || again.Generation != first.Generation {
				t.Errorf("after a restart it is %+v, want %+v", again, first)
			}
		})
	}
}
