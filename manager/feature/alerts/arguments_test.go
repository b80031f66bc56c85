package alerts

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"skein/manager/api/alert"
	"skein/manager/feature"
	"skein/manager/store"
)

func TestStoredAlertsShowNoArgumentsOfADump(t *testing.T) {
	simulate(t, func(w *world) {
		check := func(what string, shown any) {
			if text := fmt.Sprint(shown); strings.Contains(text, "hunter22") || !strings.Contains(text, "denied") {
				w.t.Errorf("%s: want the cause and no password: %s", what, text)
			}
		}
		old := alert.Alert{Kind: alert.Backup, Message: `node a: ["mysqldump" "-phunter22"] exited with 2: "denied"`}
		w.commit(firing.Put(nameOf(old), old))
		w.commit(resolved.Put("1", old))

		list, err := w.list(w.t.Context(), feature.Request{Query: url.Values{"all": {"1"}}})
		if err != nil || len(list) != 2 {
			w.t.Fatalf("got %v, %v", list, err)
		}
		check("list", list)
		check("event", event(old))

		e := evaluator{server: w.server, found: &findings{}}
		_, err = w.Store.Update(w.t.Context(), func(tx store.WriteTx) error {
			check("notification of its end", e.change(tx, nameOf(old), nil, time.Now()))
			return nil
		})
		if err != nil {
			w.t.Fatal(err)
		}
	})
}
