package stops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/orchestrator"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/store/serving"
	"skein/manager/store/stopstate"
	"skein/manager/volumes"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

func (s *server) progress(_ context.Context, r feature.Request) (out project.StopProgress, _ error) {
	err := s.Store.View(func(tx store.ReadTx) {
		out.Stopped = stopstate.OfStack(tx, r.Ref)

		for _, svc := range servicesOf(tx, r.Ref) {
			if out.Stopped == nil {
				out.Services = append(out.Services, progressOfStart(tx, svc))
				continue
			}

			out.Services = append(out.Services, progressOfStop(tx, svc))
			out.Warnings = append(out.Warnings, looseStorage(tx, svc)...)
		}
	})

	if err == nil && len(out.Services) == 0 {
		err = errkind.NotFound(`stack %.200q not found: "skein status" lists the apps`, r.Ref)
	}
	return out, err
}

func progressOfStop(tx store.ReadTx, svc *store.Service) project.Progress {
	p := project.Progress{Name: svc.Name, State: project.Succeeded, Ready: ledger.LiveTasks(tx, svc)}
	isWanted := func(t *store.Task) bool { return t.Desired <= api.TaskRunning && !t.State.Terminal() }

	switch tasks := tx.TasksByService(svc.Id); {
	case !stopstate.IsHeld(tx, svc):
		p.State = project.Waiting
		p.Detail = "waits for the services that depend on it"
	case p.Ready > 0, slices.ContainsFunc(tasks, isWanted):
		p.State = project.Running
	case slices.ContainsFunc(tasks, (*store.Task).Live):
		p.Detail = "a task is on a node that is down, and ends when that returns"
	}
	return p
}

func progressOfStart(tx store.ReadTx, svc *store.Service) project.Progress {
	if svc.Job() { // A start waits for no job, and runs none that has ended.
		return project.Progress{Name: svc.Name, State: project.Succeeded}
	}

	status := statusOfStart(tx, svc)
	p := project.Progress{Name: svc.Name, State: project.Running, Ready: status.Ready, Wanted: status.Wanted, Detail: status.Detail}

	switch {
	case stopstate.IsHeld(tx, svc):
		p.State = project.Waiting
		p.Detail = "waits for the services that it depends on"
	case status.Failure != nil:
		p.State = project.Failed
		p.Detail = status.Failure.Message
	case status.Done:
		p.State = project.Succeeded
	}
	return p
}

// statusOfStart does not blame the start for an update that was paused before. Tasks of any version count then.
func statusOfStart(tx store.ReadTx, svc *store.Service) servicestatus.Status {
	started := stopstate.Of(tx, svc).Started
	status := servicestatus.Read(tx, svc, started, time.Now())
	if !servicestatus.IsPaused(svc) {
		return status
	}

	serves := func(t *store.Task) bool { return serving.Staying.Task(tx, t) }
	hasCrashed := func(t *store.Task) bool {
		return orchestrator.EndCause(t) == reason.ByApp && !time.Unix(0, t.Created).Before(started)
	}

	own := servicestatus.Status{Wanted: status.Wanted, Ready: status.Completed}
	for _, tasks := range serving.Slots(tx, svc.Id) {
		if slices.ContainsFunc(tasks, serves) {
			own.Ready++
		} else if slices.ContainsFunc(tasks, hasCrashed) {
			own.Failure = status.Failure
		}
	}
	own.Done = own.Ready >= own.Wanted
	return own
}

// looseStorage names the written volumes that no task waits for.
func looseStorage(tx store.ReadTx, svc *store.Service) (warnings []string) {
	if svc.Spec.Mode.Replicated == nil { // A global task stays on its node.
		return nil
	}

	catalog := volumes.Open(tx, nil)
	holding := catalog.HoldingAnonymous(svc)

	var loose []string
	for _, cp := range catalog.Unnamed(svc.Spec) {
		if !slices.Contains(holding, cp.Name) && !catalog.IsUnwritten(cp) {
			loose = append(loose, cp.Name)
		}
	}

	condition := " if theirs is unavailable"
	if svc.Spec.Labels[store.LabelVolumeHome] == "off" {
		condition = ""
		loose = append(loose, store.LocalVolumes(svc.Spec)...)
	}
	if len(loose) == 0 {
		return nil
	}

	const text = "warning: tasks of %s may start on other nodes%s, without the files in %s. Only a named volume keeps a replica on its node"
	return []string{fmt.Sprintf(text, svc.Name, condition, strings.Join(checkup.Few(loose), ", "))}
}
