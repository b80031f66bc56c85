package apps

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api/health"
)

func TestABackupThatLacksAFileIsPartial(t *testing.T) {
	for _, test := range []struct {
		name    string
		last    time.Time
		files   []string
		partial bool
	}{
		{name: "all is backed up", last: time.Now()},
		{name: "nothing is backed up", files: []string{"/shop/app.db"}},
		{name: "all but a file", last: time.Now(), files: []string{"/shop/app.db"}, partial: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			web := service{Service: health.Service{Name: "web", LastBackup: test.last, UnsavedFiles: test.files}}
			shop := app{App: health.App{LastBackup: test.last}, Services: []service{web}}
			for _, row := range [][]string{serviceTable.Row(web), appTable.Row(shop)} {
				if strings.Contains(row[len(row)-1], "partial") != test.partial {
					t.Errorf("the row is %q", row)
				}
			}

			var note strings.Builder
			printUnsavedFiles(&note, []app{shop}, shop.Services)
			if strings.Contains(note.String(), "/shop/app.db") != test.partial {
				t.Errorf("the note is %q", note.String())
			}
		})
	}
}
