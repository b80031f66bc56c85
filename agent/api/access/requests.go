package access

import (
	"slices"
	"strings"

	"skein/manager/api"
)

// listRequests confines the list of recent requests to the stacks that the user may deploy. Readers get none: it tells of visitors.
func listRequests(q *request) error {
	query := q.http.URL.Query()
	for _, stack := range query["stack"] {
		if err := q.needRole(api.UserDeploy, stack, "the requests of stack "+stack); err != nil {
			return err
		}
	}

	deploysAllStacks := slices.Contains(q.user.Roles, api.UserDeploy)
	if !deploysAllStacks && !query.Has("stack") {
		for _, role := range q.user.Roles {
			if stack, ok := strings.CutPrefix(role, api.UserDeploy+":"); ok {
				query.Add("stack", stack)
			}
		}
		if !query.Has("stack") {
			return q.denied("list requests: that needs the role deploy")
		}
	}

	// No deployer's role covers the services outside stacks.
	query.Set("only-stacks", "true")
	q.http.URL.RawQuery = query.Encode()
	return nil
}
