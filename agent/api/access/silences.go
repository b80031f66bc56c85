package access

import (
	"fmt"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
)

// addSilence limits a deployer's silence to one stack. The name alone would also match a node or another stack's volume of that name.
func addSilence(q *request) error {
	if err := q.needDeployer("silence alerts"); err != nil {
		return err
	}
	return withBody(q, func(r *alert.SilenceRequest) (err error) {
		if r.Stack == "" {
			r.Stack, err = q.stackToSilence(r.Object)
		}
		if err != nil {
			return err
		}
		return q.needRole(api.UserDeploy, r.Stack, "stack "+r.Stack)
	})
}

// stackToSilence returns the stack of the user that an object is, or belongs to.
func (q *request) stackToSilence(object string) (string, error) {
	if object == "" {
		return "", fmt.Errorf("%w: name a stack or a service", q.onlyAdmins("silence all alerts"))
	}
	// A host, or a volume with a name of its own, shows its stack only in its alert.
	alerts, err := readFromLeader(q.ctx, q.Features, endpoint.ListAlerts, "all=true")
	if err != nil {
		return "", err
	}
	for _, a := range alerts {
		if a.Object == object && q.user.MayDeploy(a.Stack) {
			return a.Stack, nil
		}
	}
	var owner string
	for _, stack := range q.knownStacks() {
		switch {
		case !q.user.MayDeploy(stack):
		case stack == object:
			return stack, nil
		case q.ownsName(stack, object):
			owner = stack
		}
	}
	if owner == "" {
		return "", q.denied("silence the alerts of %.200q: it is in no stack that the user deploys", object)
	}
	return owner, nil
}

// endSilence allows a deployer to end the silences that are limited to the stack.
func endSilence(q *request) error {
	if err := q.needDeployer("end a silence"); err != nil {
		return err
	}
	silences, err := readFromLeader(q.ctx, q.Features, endpoint.ListSilences, "")
	if err != nil {
		return err
	}
	for _, s := range silences {
		if s.ID != q.route.Ref {
			continue
		}
		if !q.user.MayDeploy(s.Stack) {
			return q.denied("end silence %s: it is an admin's, or that of another stack", s.ID)
		}
		return nil
	}
	return errkind.NotFound(`silence %.100q not found: see "skein alert silence ls"`, q.route.Ref)
}
