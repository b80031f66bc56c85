// This file tells a client beforehand what the checks of this package would say. It has no rule of its own.

package access

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
)

// RightsOf returns what a user who is no admin may do. stack may be empty.
func RightsOf(r *http.Request, user *api.User, cluster Cluster, stack string) (*account.Rights, error) {
	withRoles, err := withPreviews(r.Context(), cluster.Features, user)
	if err != nil {
		return nil, err
	}

	// The services of a stack share most of their networks and secrets, so each is looked up once.
	q := &request{Cluster: cluster, ctx: r.Context(), http: r, route: &Route{Ref: stack}, user: withRoles, projectObjects: map[objectRef]owned{}}
	rights := &account.Rights{Deploy: q.needDeployer("deploy") == nil, Confined: !showByStack(q, Object{})}
	if stack == "" {
		return rights, nil
	}

	rights.Stack, err = q.stackRights(stack)
	return rights, err
}

// RefusedActions returns what the leader would refuse anybody with a stack as it is now. A leader of 0.16.0 names nothing.
func RefusedActions(ctx context.Context, cluster Cluster, stack string) ([]project.Action, error) {
	reply, err := cluster.Features.Read(ctx, &api.FeatureRequest{Route: (*endpoint.Row)(endpoint.GetStack).Pattern(), Ref: stack})
	if err != nil {
		return nil, err
	}

	var state project.Stack
	err = json.Unmarshal(reply.Json, &state)
	return state.RefusedActions, err
}

func (q *request) stackRights(stack string) (*account.StackRights, error) {
	rights := &account.StackRights{Deploy: onStack(api.UserDeploy)(q) == nil, Preview: q.user.MayPreview(stack)}
	if !rights.Deploy {
		return rights, nil
	}

	stored, err := q.storedStack(stack, "")
	if err != nil {
		return nil, err
	}
	for _, spec := range stored.Specs {
		if q.checkStored(&spec, stack) == nil {
			rights.Services = append(rights.Services, spec.Name)
		}
	}
	rights.Change = len(rights.Services) == len(stored.Specs)
	rights.Protected = slices.Sorted(maps.Keys(q.protectedContent(stored)))

	statuses, err := readFromLeader(q.ctx, q.Features, endpoint.GetBackupStatus, "")
	if err != nil {
		return nil, err
	}
	rights.BackUp = q.checkSelection(&backup.Selection{Stack: stack}, statuses) == nil
	for _, status := range statuses {
		if status.Stack == stack && q.checkSelection(&backup.Selection{Volumes: []string{status.Name}}, statuses) == nil {
			rights.Volumes = append(rights.Volumes, status.Name)
		}
	}
	return rights, nil
}
