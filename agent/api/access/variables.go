package access

import (
	"path"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/api/redact"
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

// confidential returns the values of a stack's variables that must be hidden, or nil if the leader does not answer. It asks once for each stack.
func (q *request) confidential(stack string) *redact.Values {
	if values, asked := q.hidden[stack]; asked {
		return values
	}
	// The names of the stack's objects begin so, and a variable may well have the name of the stack as its value.
	values := &redact.Values{Public: []string{stack + "_"}}
	if stack != "" {
		reply, err := q.Features.Read(q.ctx, &api.FeatureRequest{Route: project.RouteExposed, Ref: stack, Query: redact.QueryTemplates})
		if err == nil {
			err = values.AddExposed(reply.Json)
		}
		values.AddVariables(q.sentVariables)
		keepsNoVariables := errdefs.IsNotFound(err) || errdefs.IsNotImplemented(err) || errdefs.IsFailedPrecondition(err)
		if err != nil && !keepsNoVariables {
			values = nil
		}
	}
	if q.hidden == nil {
		q.hidden = map[string]*redact.Values{}
	}
	q.hidden[stack] = values
	return values
}

// quotableLabel returns LABEL=VALUE for a refusal, which may end up in the log of a CI job.
func (q *request) quotableLabel(setting string) string {
	label, value, hasValue := strings.Cut(setting, "=")
	if !hasValue || q.http.URL.Query().Has(redact.Query) {
		return setting
	}

	// The arguments of a backup's command may hold a password that no variable has supplied.
	isCommand := strings.HasPrefix(label, backup.Label+".") && slices.Contains([]string{".dump", ".load", ".check"}, path.Ext(label))
	hasArguments := isCommand && strings.ContainsAny(value, " \t\n,")

	values := q.confidential(q.deployedStack)
	if values == nil || hasArguments {
		return label + "=" + redact.Hidden
	}
	return label + "=" + values.Message(value)
}
