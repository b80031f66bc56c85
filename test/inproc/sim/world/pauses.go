package world

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/test/inproc/sim/check"
)

// slowestCommit bounds both a slow commit and a pause, so that either may outlast the other.
const slowestCommit = 300 * time.Millisecond

// pauseTasks now and then pauses a running task for a moment, as a snapshot does. Its status changes, and changes back.
func (w *World) pauseTasks() {
	if w.calm {
		return
	}

	for _, name := range w.names {
		n := w.nodes[name]
		for _, id := range keys(n.tasks) {
			if t := n.tasks[id]; w.chance(0.1) {
				t.notice(errPaused)
				w.after(w.between(0, slowestCommit), func() { t.notice("") })
			}
		}
	}
	w.after(time.Second, w.pauseTasks)
}

// notice reports a new error of a task that goes on running.
func (t *task) notice(err string) {
	if t.n.tasks[t.a.id] != t || api.TaskState(t.last.GetState()) != api.TaskRunning {
		return
	}

	t.last = proto.CloneOf(t.last)
	t.last.Err = err
	t.last.Reason = reasons[err].Encode()
	t.n.report(t.last)
}

// isOutdated reports whether the agent has since said something else of the same state. A real agent never repeats such a report.
func (n *node) isOutdated(r *api.TaskReport) bool {
	t := n.tasks[r.TaskId]
	return t != nil && t.last.GetState() == r.State && t.last != r
}

// checkReports is I16: at rest, the stored status of each live task is its agent's last report.
func (w *World) checkReports(tx store.ReadTx) (broken []check.Violation) {
	for _, stored := range tx.Tasks() {
		n := w.nodes[stored.NodeID]
		if !stored.Live() || n == nil || n.session == nil || n.tasks[stored.ID] == nil {
			continue
		}

		last := n.tasks[stored.ID].last
		if last != nil && !isSoft(last) && !isStored(stored, last) {
			text := fmt.Sprintf("task %s is stored as {%v}, but its agent last said {%v}", stored.ID, stored.Status, last)
			broken = append(broken, check.Violation{Rule: "I16", Text: text})
		}
	}
	return broken
}
