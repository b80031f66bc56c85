package data

import (
	"encoding/json"
	"net/url"
	"reflect"
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
)

const gateJudgesChanges = "the gate judges only the change"

// applyAsMeant deploys a file for a person who means every edit, and so allows whatever the gate names.
func (w *world) applyAsMeant(stack string, file project.Project) error {
	refusal := w.call("POST /skein/stacks/{id}/apply", stack, file, nil)
	if refusal == nil {
		return nil
	}

	var plan project.Plan
	wasRoutine := w.keepsStorageAndHosts(stack, file)
	if w.call("POST /skein/stacks/{id}/plan", stack, file, &plan) != nil {
		return refusal
	}

	allowed := url.Values{}
	for _, n := range plan.Notices {
		if n.Allow != "" {
			allowed.Add(project.AllowQuery, n.Allow)
		}
	}
	if len(allowed) == 0 {
		return refusal
	}

	// A deploy that is in progress may change the stack while the plan is made.
	if wasRoutine && w.keepsStorageAndHosts(stack, file) {
		w.locked(func() { w.violate(gateJudgesChanges, "%v", plan.Refusal()) })
	}
	_, err := w.term.routes["POST /skein/stacks/{id}/apply"](w.term.ctx, feature.Request{Ref: stack, Query: allowed, Body: encode(file)})
	return err
}

// applyAllowing deploys a file with names for the gate.
func (w *world) applyAllowing(stack string, file project.Project, names ...string) (started project.Deploy, _ error) {
	request := feature.Request{Ref: stack, Query: url.Values{project.AllowQuery: names}, Body: encode(file)}
	answer, err := w.term.routes["POST /skein/stacks/{id}/apply"](w.term.ctx, request)
	if err != nil {
		return started, err
	}

	err = json.Unmarshal(encode(answer), &started)
	return started, err
}

// keepsStorageAndHosts reports whether a file has exactly the services of its stack, each with its mounts and routes.
func (w *world) keepsStorageAndHosts(stack string, file project.Project) (keeps bool) {
	w.state.View(func(tx store.ReadTx) {
		deployed := slices.DeleteFunc(slices.Clone(tx.Services()), func(svc *store.Service) bool { return svc.Spec.Labels[api.StackLabel] != stack })
		differs := func(s project.Service) bool {
			svc := tx.ServiceByName(s.Spec.Name)
			return svc == nil || svc.Spec.Labels[route.Label] != s.Spec.Labels[route.Label] ||
				!reflect.DeepEqual(svc.Spec.TaskTemplate.ContainerSpec.Mounts, s.Spec.TaskTemplate.ContainerSpec.Mounts)
		}
		keeps = len(deployed) == len(file.Services) && !slices.ContainsFunc(file.Services, differs)
	})
	return keeps
}
