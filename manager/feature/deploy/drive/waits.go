package drive

import (
	"skein/manager/api"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/runtime/reason"
)

// This file says what the tasks of a slow start wait for. No verdict depends on it.

// portWait returns what to show in place of a status's detail, if that is advice about a port which a starting task may yet open.
func (p *pass) portWait(status servicestatus.Status) string {
	for _, id := range status.Assigned {
		report := p.tx.Task(id).Status
		why := report.Why()

		namesPort := why.Code == reason.RouteUnreachable && why.Name != "" // Only a task that is starting names one.
		if namesPort && report.Err == status.Detail {
			return "waiting for port " + why.Name
		}
	}
	return ""
}

// whyLate returns the detail of a step whose time is up.
func (p *pass) whyLate(late *ledger.Step) string {
	status := p.status[late.Name]
	if p.portWait(status) != "" {
		return status.Detail // The wait has failed, so the advice is due.
	}
	if late.Detail != "" {
		return late.Detail
	}

	// The pass is repeated with what the dispatcher knows of these tasks.
	p.starting = append(p.starting, status.Assigned...)

	var reports []*api.TaskReport
	for _, id := range status.Assigned {
		reports = append(reports, p.lastSaid[id])
	}
	return LongestActivity(reports)
}

// LongestActivity returns the message of the task that has been in its state for longest, so that the line does not jump between tasks.
// Reports may be nil.
func LongestActivity(reports []*api.TaskReport) string {
	var oldest *api.TaskReport
	for _, report := range reports {
		// A node that has nothing to add sends the name of the state.
		if report == nil || report.Message == api.TaskState(report.State).String() {
			continue
		}
		if oldest == nil || report.Time < oldest.Time {
			oldest = report
		}
	}
	return oldest.GetMessage()
}
