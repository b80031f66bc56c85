package deploy

import (
	"errors"
	"net/http"
	"net/url"

	"github.com/containerd/errdefs"

	"skein/cmd/cli/stack"
	"skein/manager/api/project"
	"skein/manager/api/redact"
)

// connect gives a deploy what it asks of the daemon beyond Docker's API.
func (r *run) connect(o *stack.Options) {
	o.Builder = r.build
	o.LookUpImage = r.lookUpImage
	o.CompareImage = r.compareImage
	o.LookUpAhead = r.lookUpAhead
	o.Record = func() (*project.Record, error) { return r.record(o.Name) }
	o.Release = func() (project.Release, error) { return r.release(o.ImagesFrom) }
	o.PlanBeforeBuilds = func(draft project.Project, review project.Review) (plan project.Plan, _ error) {
		err := r.read(http.MethodPost, stackPath(o.Name, "plan?"+review.Query()), draft, &plan)
		return plan, err
	}
	o.Check = func(c project.Check) (refused project.Refusals, _ error) {
		err := r.read(http.MethodPost, stackPath(o.Name, "check"), c, &refused)
		return refused, err
	}
}

// record returns the record of a stack that is about to be deployed.
func (r *run) record(name string) (*project.Record, error) {
	var state project.Stack
	if err := r.read(http.MethodGet, "/skein/stacks/"+url.PathEscape(name), nil, &state); err != nil {
		return nil, r.refusalToDeploy(name, err)
	}
	if state.Stopped != nil { // The leader would refuse too, but only after the builds.
		return nil, errors.New(state.Stopped.Refusal(name))
	}

	var record project.Record
	err := r.read(http.MethodGet, stackPath(name, "record?"+redact.Query), nil, &record)
	return &record, err
}

// refusalToDeploy replaces the refusal of a read, which names the role for reading, by that of a plan, which names the role for deploying.
func (r *run) refusalToDeploy(stack string, readErr error) error {
	if !errdefs.IsPermissionDenied(readErr) {
		return readErr
	}
	if err := r.Ask(r.cmd, http.MethodPost, stackPath(stack, "plan"), project.Project{}, nil); errdefs.IsPermissionDenied(err) {
		return err
	}
	return readErr
}
