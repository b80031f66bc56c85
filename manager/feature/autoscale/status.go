package autoscale

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/serving"
	"skein/runtime/errkind"
)

func (a *autoscaler) list(context.Context, feature.Request) ([]load.Status, error) {
	list := []load.Status{}
	err := a.Store.View(func(tx store.ReadTx) {
		for _, svc := range tx.Services() {
			if hasLabels(svc) {
				list = append(list, a.status(tx, svc))
			}
		}
	})
	slices.SortFunc(list, func(a, b load.Status) int { return strings.Compare(a.Name, b.Name) })
	return list, err
}

func (a *autoscaler) inspect(_ context.Context, r feature.Request) (status load.Status, err error) {
	undecodable := a.Store.View(func(tx store.ReadTx) {
		var svc *store.Service
		if svc, err = tx.FindService(r.Ref); hasLabels(svc) {
			status = a.status(tx, svc)
		} else if err == nil {
			err = errkind.NotFound("service %s does not follow its load: set the label %s.max or %s.mode", svc.Name, load.LabelAutoscale, load.LabelResources)
		}
	})
	return status, cmp.Or(undecodable, err)
}

// status is that of the last round, or what the store says before the first.
func (a *autoscaler) status(tx store.ReadTx, svc *store.Service) (s load.Status) {
	const early = "not measured yet"
	if all := a.statuses.Load(); all != nil {
		s = (*all)[svc.Id]
	}
	s.ID, s.Name, s.Stack = svc.Id, svc.Name, svc.Spec.Labels[api.StackLabel]
	if s.Scaling == nil && load.Autoscaled(svc.Spec) {
		s.Scaling = &load.Scaling{Replicas: adjusted.Replicas(tx, svc), Reason: early}
		s.Scaling.Min, s.Scaling.Max = load.Bounds(svc.Spec)
		for _, t := range tx.TasksByService(svc.Id) {
			if serving.NodeNotDown.Task(tx, t) {
				s.Scaling.Running++
			}
		}
	}
	if mode := load.ResourceMode(svc.Spec); s.Resources == nil && mode != "" {
		s.Resources = &load.Sizing{Mode: mode, Spec: load.SizeOf(svc.Spec), Current: adjusted.Size(tx, svc, svc.Spec), Reason: early}
	}
	return s
}
