package deploy

import (
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/drive"
	"skein/manager/store"
)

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
		if activity := drive.LongestActivity(reports); activity != "" {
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
