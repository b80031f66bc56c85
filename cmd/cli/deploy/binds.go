package deploy

import (
	"net/url"

	"skein/manager/api/project"
)

// takesBinds is stack.Options.TakesBinds.
func (r *run) takesBinds(stack string) func() (bool, error) {
	return func() (bool, error) {
		var answer project.Stack
		err := r.Get(r.cmd, "/skein/stacks/"+url.PathEscape(stack), &answer)
		return answer.TakesBinds, err
	}
}
