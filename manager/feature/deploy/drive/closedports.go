package drive

import (
	"fmt"
	"slices"

	"skein/manager/api"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/runtime/reason"
)

// warnOfClosedPorts tells the user of a new task that was put into rotation although it had not opened a port in time.
func (p *pass) warnOfClosedPorts(st *ledger.Step, svc *store.Service) {
	if !st.Stake().IsResponsible() {
		return
	}
	p.tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.State() != api.TaskRunning || t.Status().Why().Code != reason.NotListening {
			return true
		}
		if p.tx.Task(t.ID()).Created < st.Written.UnixNano() {
			return true
		}

		text := fmt.Sprintf("warning: service %s: %.500s", svc.Name, t.Status().Err)
		if !slices.Contains(p.Warnings, text) && !slices.Contains(p.RoutineNotices, text) {
			p.warnOnce(text)
		}
		return false
	})
}
