package dispatcher

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"skein/manager/api"
	"skein/manager/api/printable"
	"skein/manager/api/redact"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/runtime/reason"
)

const maxReportPorts = 1024

// softStates keeps the reports that are not worth a log entry: agents say them again to the next leader.
type softStates struct {
	mu   sync.RWMutex
	last map[string]*api.TaskReport
}

func newSoftStates() *softStates { return &softStates{last: map[string]*api.TaskReport{}} }

func (s *softStates) get(id string) *api.TaskReport {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.last[id]
}

func (s *softStates) set(r *api.TaskReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.last[r.TaskId]; old == nil || old.State <= r.State {
		s.last[r.TaskId] = r
	}
}

// settled forgets a soft state that the store has reached (t nil: the task is gone).
func (s *softStates) settled(id string, t *store.Task) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.last[id]; r != nil && (t == nil || uint32(t.State) >= r.State) {
		delete(s.last, id)
	}
}

// soft reports whether a state stays in this leader's memory: agents report it again to the next leader. An error is always written to the log, since users ask for it later.
func soft(r *api.TaskReport) bool {
	switch api.TaskState(r.State) {
	case api.TaskAccepted, api.TaskPreparing, api.TaskStarting:
		return r.Err == ""
	}
	return false
}

// intake takes a node's reports: of its own tasks only, within what an agent may say, and only what is new.
func (d *Dispatcher) intake(n *node, reports []*api.TaskReport) {
	hidden := map[string]*redact.Values{} // by the id of the service
	d.cfg.Store.View(func(tx store.ReadTx) {
		withoutCredentials := func(serviceID, text string) string {
			if hidden[serviceID] == nil {
				hidden[serviceID] = appvars.ConfidentialOf(tx, tx.Service(serviceID))
			}
			return hidden[serviceID].Text(clip(text))
		}

		for _, r := range reports {
			t := tx.Task(r.TaskId)
			state := api.TaskState(r.State)
			if t == nil || t.NodeID != n.id || t.State < api.TaskAssigned || state < t.State ||
				state < api.TaskAccepted || state > api.TaskRejected || state.String() == "unknown" || len(r.Ports) > maxReportPorts {
				continue
			}

			pending := d.writer.pendingReport(r.TaskId)
			if r.State < pending.GetState() {
				continue
			}

			if state == api.TaskStarting && r.Message != state.String() { // It may quote the output of a health check.
				r.Message = withoutCredentials(t.ServiceID, r.Message)
			}
			r.NodeId, r.Message = n.id, clip(printable.Line(r.Message))
			r.Reason = cleanReason(r.Reason)
			r.Ran = max(r.Ran, t.Status.GetRan(), pending.GetRan()) // a node that lost power may have forgotten what it has confirmed
			if r.Err != "" {                                        // it may quote the spec or the task's output, and goes to terminals, alerts and webhooks as it is stored
				r.Err = clip(printable.Line(withoutCredentials(t.ServiceID, r.Err)))
			}
			switch {
			case soft(r):
				d.soft.set(r)
			case pending != nil || !told(t, r): // A pending report is about to replace the stored one.
				orchestrator.ExcuseByNode(tx, t, r, d.conditionsOf(n))
				d.writer.report(r)
			}
		}
	})
}

// told reports whether the store would ignore a report as a repetition. Like the store, it compares neither the time nor the reason, which
// only encodes the message and the error.
func told(t *store.Task, r *api.TaskReport) bool {
	s := t.Status
	if s == nil || s.State != r.State || r.Ran > s.Ran {
		return false
	}

	sameText := s.Message == r.Message && s.Err == r.Err
	sameProcess := s.ContainerId == r.ContainerId && s.Pid == r.Pid && s.ExitCode == r.ExitCode
	return sameText && sameProcess && slices.EqualFunc(s.Ports, r.Ports, sameBinding)
}

func sameBinding(a, b *api.PortConfig) bool {
	return a.Published == b.Published && a.Target == b.Target && a.Protocol == b.Protocol && a.Mode == b.Mode
}

// cleanReason bounds what a node has sent, and keeps it text.
func cleanReason(encoded string) string {
	if encoded == "" {
		return ""
	}
	r := reason.Decode(encoded)
	for _, field := range []*string{(*string)(&r.Code), (*string)(&r.Cause), (*string)(&r.Check), &r.Name, &r.Volume, &r.Node, &r.Other} {
		*field = fmt.Sprintf("%.300s", printable.Line(*field))
	}
	return r.Encode()
}

func clip(s string) string { return printable.Cut(strings.ToValidUTF8(s, "\uFFFD"), maxText) }
