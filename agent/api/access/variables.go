package access

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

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
		// An empty project that prunes touches every service, so each is checked as it is deployed. Nothing is removed.
		return q.checkProject(&project.Project{Prune: true}, &change.Options, stored)
	})
}

// plainFields are the fields of specs, containers, events and lists of processes that show commands and labels.
var plainFields = []string{"Args", "Attributes", "Cmd", "Command", "Entrypoint", "Labels", "Output", "Path", "Processes", "Test"}

// hideVariables hides the values of a stack's variables in an object for a reader, at any depth.
func (q *request) hideVariables(stack string, value any, inPlainField bool) any {
	switch value := value.(type) {
	case string:
		if inPlainField && stack != "" {
			return q.hiderOf(stack)(value)
		}
	case []any:
		for i, item := range value {
			value[i] = q.hideVariables(stack, item, inPlainField)
		}
	case Object:
		for key, member := range value {
			// Clients find objects by these labels, and a variable may well have the name of the stack as its value.
			if key != "name" && !strings.HasPrefix(key, "com.docker.") {
				value[key] = q.hideVariables(stack, member, inPlainField || slices.Contains(plainFields, key))
			}
		}
	}
	return value
}

// hiderOf returns a function that hides the values of a stack's variables in a text. It asks the leader once for each stack. If the leader
// does not answer, any text may hold a value, so the function hides all of it.
func (q *request) hiderOf(stack string) func(string) string {
	if hide := q.hiders[stack]; hide != nil {
		return hide
	}
	var values, pairs []string
	reply, err := q.Features.Read(q.ctx, &api.FeatureRequest{Route: project.RouteExposed, Ref: stack})
	if err == nil {
		err = json.Unmarshal(reply.Json, &values)
	}
	slices.SortFunc(values, func(a, b string) int { return len(b) - len(a) }) // One may begin with another.
	for _, value := range values {
		pairs = append(pairs, value, redacted)
	}
	hide := strings.NewReplacer(pairs...).Replace
	keepsNoVariables := errdefs.IsNotFound(err) || errdefs.IsNotImplemented(err) || errdefs.IsFailedPrecondition(err)
	if err != nil && !keepsNoVariables {
		hide = func(string) string { return redacted }
	}
	if q.hiders == nil {
		q.hiders = map[string]func(string) string{}
	}
	q.hiders[stack] = hide
	return hide
}
