package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tonistiigi/vt100"

	"skein/manager/api/project"
)

func TestLiveTableStaysOneTable(t *testing.T) {
	const services = 7
	for _, size := range []struct{ columns, rows int }{{120, 40}, {40, 24}, {80, 8}, {80, 9}, {minColumns, minRows}} {
		screen := vt100.NewVT100(60, size.columns) // It does not scroll, so it also holds what would have scrolled away.
		count := func(text string) (n int) {
			for _, line := range screen.Content {
				n += strings.Count(string(line), text)
			}
			return n
		}
		table := &liveTable{out: screen, size: func() (int, int) { return size.columns, size.rows }, warn: func([]string) {}}
		d := project.Deploy{Stack: "shop", Events: []project.Event{{Message: "Updating", Routine: true}}}
		for i := range services {
			d.Services = append(d.Services, project.Progress{Name: fmt.Sprint("shop_app", i), Action: project.Update, State: project.Waiting, Wanted: 2})
		}
		for i := range services {
			d.Services[i].State = project.Running
			d.Services[i].Detail = "\x1b[2J\n" + strings.Repeat("long ", 50)
			d.Events = append(d.Events, project.Event{Message: "Notice"})
			table.show(d)
			table.show(d)
			height := screen.Cursor.Y - (i + 1)
			if count("SERVICE") != 1 || count(fmt.Sprint("app", i)) != 1 || count("Notice") != i+1 || count("Updating") != 0 || height >= size.rows {
				t.Fatalf("%v, step %d: want one table that fits and has the running service, below the notices: %c", size, i, screen.Content[:screen.Cursor.Y])
			}
			d.Services[i].State = project.Succeeded
			d.Services[i].Detail = ""
		}
		table.finish()
		if count("SERVICE") != 1 || count("app") != services {
			t.Errorf("%v: want all services at the end: %c", size, screen.Content[:screen.Cursor.Y])
		}
	}
}
