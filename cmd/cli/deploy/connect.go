package deploy

import (
	"net/url"
	"sync"

	"skein/cmd/cli/stack"
	"skein/manager/api/project"
)

// connect gives a deploy what it asks of the daemon beyond Docker's API.
func (r *run) connect(o *stack.Options) {
	leader := sync.OnceValues(func() (answer project.Stack, _ error) {
		err := r.Get(r.cmd, "/skein/stacks/"+url.PathEscape(o.Name), &answer)
		return answer, err
	})
	o.Builder = r.build
	o.TakesBinds = func() (bool, error) {
		answer, err := leader()
		return answer.TakesBinds, err
	}
	o.TakesAddresses = func() (bool, error) {
		answer, err := leader()
		return answer.TakesAddresses, err
	}
}
