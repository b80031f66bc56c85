package deploy

import (
	"errors"
	"net/http"
	"net/url"
	"sync"

	"github.com/containerd/errdefs"

	"skein/cmd/cli/stack"
	"skein/manager/api/project"
	"skein/manager/api/redact"
)

// connect gives a deploy what it asks of the daemon beyond Docker's API.
func (r *run) connect(o *stack.Options) {
	leader := sync.OnceValues(func() (answer project.Stack, _ error) {
		err := r.read(http.MethodGet, "/skein/stacks/"+url.PathEscape(o.Name), nil, &answer)
		return answer, r.refusalToDeploy(o.Name, err)
	})
	o.Builder = r.build
	o.LookUpImage = r.lookUpImage
	o.LookUpAhead = r.lookUpAhead
	o.Record = func() (record *project.Record, _ error) {
		if !o.Managed {
			return nil, nil
		}
		answer, err := leader()
		if answer.Stopped != nil { // The leader would refuse too, but only after the builds.
			return nil, errors.New(answer.Stopped.Refusal(o.Name))
		}
		if err != nil || !answer.TakesSource {
			return nil, err
		}
		err = r.read(http.MethodGet, stackPath(o.Name, "record?"+redact.Query), nil, &record)
		// An older daemon in between does not know the route. The leader then applies the variables.
		if tooOld(err) || errdefs.IsPermissionDenied(err) {
			return nil, nil
		}
		return record, err
	}
	o.Check = func(c project.Check) (refused project.Refusals, _ error) {
		err := r.read(http.MethodPost, stackPath(o.Name, "check"), c, &refused)
		if tooOld(err) || errdefs.IsPermissionDenied(err) { // an older daemon keeps routes that it does not know to admins
			return refused, nil
		}
		return refused, err
	}
	o.TakesBinds = func() (bool, error) {
		answer, err := leader()
		return answer.TakesBinds, err
	}
	o.TakesSeeds = func() (bool, error) {
		answer, err := leader()
		return answer.TakesSeeds, err
	}
	o.TakesBatches = func() (bool, error) {
		answer, err := leader()
		return answer.TakesBatches, err
	}
	o.TakesDefaultOrder = func() (bool, error) {
		answer, err := leader()
		return answer.TakesDefaultOrder, err
	}
	o.TakesMaskingHooks = func() (bool, error) {
		answer, err := leader()
		return answer.TakesMaskingHooks, err
	}
	o.TakesAddresses = func() (bool, error) {
		answer, err := leader()
		return answer.TakesAddresses, err
	}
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
