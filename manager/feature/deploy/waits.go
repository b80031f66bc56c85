package deploy

import (
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store"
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
	return longestActivity(reports)
}

// addActivities says what the nodes are doing to start the tasks of a deploy's services. That tells more than the pace of an update.
func (s *server) addActivities(services []project.Progress) error {
	if s.control.Observer == nil {
		return nil
	}

	observer := s.control.Observer()
	if observer == nil {
		return nil
	}

	for i, p := range services {
		if p.State != project.Running && p.State != project.RollingBack {
			continue
		}

		// The dispatcher is not asked while the store is locked.
		var starting []string
		if err := s.Store.View(func(tx store.ReadTx) { starting = startingTasks(tx, p.Name) }); err != nil {
			return err
		}

		var reports []*api.TaskReport
		for _, id := range starting {
			reports = append(reports, observer.SoftState(id))
		}
		if activity := longestActivity(reports); activity != "" {
			services[i].Pace = activity
		}
	}
	return nil
}

// startingTasks includes the tasks that pull their image while their predecessors still run.
func startingTasks(tx store.ReadTx, service string) (ids []string) {
	svc := tx.ServiceByName(service)
	if svc == nil {
		return nil
	}

	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.State() < api.TaskRunning && t.Desired() <= api.TaskRunning {
			ids = append(ids, t.ID())
		}
		return true
	})
	return ids
}

// longestActivity returns the message of the task that has been in its state for longest, so that the line does not jump between tasks.
// Reports may be nil.
func longestActivity(reports []*api.TaskReport) string {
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
