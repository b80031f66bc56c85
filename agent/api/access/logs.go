package access

import (
	"strings"

	"skein/manager/api"
)

// searchLogs confines a search to the stacks that the user may read.
func searchLogs(q *request) error {
	readsAllStacks := q.user.MayRead("")
	if readsAllStacks {
		return nil
	}
	query := q.http.URL.Query()
	if !query.Has("stack") {
		for _, role := range q.user.Roles {
			// A role for previews also names a stack, but does not let the user read it.
			if _, stack, ok := strings.Cut(role, ":"); ok && q.user.MayRead(stack) {
				query.Add("stack", stack)
			}
		}
	}
	if !query.Has("stack") {
		return q.denied("search all logs: name a stack with --stack")
	}
	for _, stack := range query["stack"] {
		if err := q.needRole(api.UserRead, stack, "the logs of stack "+stack); err != nil {
			return err
		}
	}
	q.http.URL.RawQuery = query.Encode()
	return nil
}
