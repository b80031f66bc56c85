package access

import (
	"skein/manager/api"
	"skein/manager/api/project"
)

// changeVariables wants the grants of all services of the stack. A variable can decide what a privileged service runs, and it may reach
// one only with a later deploy.
func changeVariables(q *request) error {
	if err := onStack(api.UserDeploy)(q); err != nil {
		return err
	}
	stored, err := q.storedStack(q.route.Ref, "")
	if err != nil {
		return err
	}
	return withBody(q, func(change *project.VariableChange) error {
		return q.checkProject(&project.Project{Prune: true}, &change.Options, stored)
	})
}
