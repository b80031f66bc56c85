package access

import (
	"maps"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/logfollow"
)

// readsLogsOf allows the log of a service or task. A user who may not deploy its stack gets it without values and secrets.
func readsLogsOf(kind string) func(*request) error {
	return func(q *request) error {
		target, err := q.authorizeTarget(kind, api.UserRead)
		if err != nil || q.user.MayDeploy(target.stack) {
			return err
		}

		q.hideValuesInLogs()
		return nil
	}
}

// readContainerLogs gives a user who may not deploy the stack the log of the container's task, since only a manager knows what to hide.
// The details of that log also lack the variables that log options can copy into a container's.
func readContainerLogs(q *request) error {
	if err := readContainer(q); err != nil || q.user.MayDeploy(q.container.Stack) {
		return err
	}

	q.route.Kind = "tasks"
	q.route.Ref = q.container.Task
	q.hideValuesInLogs()
	return nil
}

func (q *request) hideValuesInLogs() {
	query := q.http.URL.Query()
	query.Set(logfollow.HideQuery, "1")
	q.http.URL.RawQuery = query.Encode()
}

// searchLogs has values and secrets hidden in the lines of each stack that the user may not deploy.
func searchLogs(q *request) error {
	if err := confineSearch(q); err != nil {
		return err
	}

	query := q.http.URL.Query()
	searched := query["stack"]
	if searched == nil {
		searched = slices.Compact(slices.Sorted(maps.Values(q.knownStacks())))
	}
	query.Set(logfollow.HideQuery, "1")
	query.Del(logfollow.UnhiddenStackQuery)
	for _, stack := range searched {
		if q.user.MayDeploy(stack) {
			query.Add(logfollow.UnhiddenStackQuery, stack)
		}
	}
	q.http.URL.RawQuery = query.Encode()
	return nil
}

// confineSearch confines a search to the stacks that the user may read.
func confineSearch(q *request) error {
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
