package volumes

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api/backup"
	"skein/manager/store"
	"skein/runtime/shellquote"
)

// What people are told about data on a node that is down.

// HeldBy returns the volumes on a task's node without which it starts on no other.
func (c *Catalog) HeldBy(svc *store.Service, t *store.Task) (names []string) {
	if t.Slot == 0 || roams(svc) {
		return nil
	}
	for _, n := range c.needsOf(svc, svc.Revs[t.Revision], t.Slot) {
		cp := c.On(n.Name, t.NodeID)
		if cp != nil && slices.Contains(cp.Users[svc.Name], t.Slot) && c.holds(svc, cp) {
			names = append(names, n.Name)
		}
	}
	return names
}

// adviceWhileAway names only the best way out that the cluster knows to exist. The manual has the others.
func (c *Catalog) adviceWhileAway(name string) string {
	for _, cp := range c.Data(name) {
		if n := c.tx.Node(cp.Standby); n != nil && !isDown(n) {
			return fmt.Sprintf(`start that machine, or use the standby copy on %s: "skein volume failover %s"`, n.Hostname, shellquote.Word(name))
		}
	}
	if c.hasBackup(name) {
		return fmt.Sprintf(`start that machine, or if it is lost, run "skein backup restore %s"`, shellquote.Word(name))
	}
	return "start that machine, or if it is lost, see docs/guides/volumes.md#a-task-waits"
}

// hasBackup reports whether a good backup of a volume is on record. The records are those of package backups, which imports this one.
func (c *Catalog) hasBackup(name string) bool {
	states := store.Collection[json.RawMessage]("backups")
	for _, key := range states.Names(c.tx, "") {
		if _, subject, _ := strings.Cut(key, "/"); subject != backup.EscapeSubject(name) {
			continue
		}
		var state struct{ Save struct{ Good time.Time } }
		// A record that does not decode must not stop placement for the sake of advice.
		err := json.Unmarshal(c.tx.Document(states.ID(key)).GetJson(), &state)
		if err == nil && !state.Save.Good.IsZero() {
			return true
		}
	}
	return false
}
