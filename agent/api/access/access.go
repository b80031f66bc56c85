// Package access decides what a user may do with the API, deny by default. It has the table for Docker's routes, and the checks
// for the rights that the rows of manager/api/endpoint name.
//
// What it allows is exactly what it checked: names are replaced by ids, and bodies are decoded and encoded again, so that no spelling means
// one thing here and another to a handler. It runs on managers only. agent/api/gateway finds out who the user is, and calls it.
package access

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/redact"
	"skein/manager/api/stackvolume"
	"skein/runtime/errkind"
)

// maxBody bounds the body of a request. The largest one is a project with its secrets and configs.
const maxBody = 3 << 20

// Cluster is where the objects of a request are looked up.
type Cluster struct {
	Control  api.ControlClient
	Features api.FeaturesClient
	// Stacks maps the ids of services, networks, secrets and configs to their stacks.
	Stacks func() map[string]string
	// DriverVolumes lists the mounts of services that name a volume and have a DriverConfig.
	DriverVolumes func() []mount.Mount
	// RequireOnNode gets what the node of the container must check before it answers.
	RequireOnNode func(stackvolume.Condition)
}

// request is one request under check.
type request struct {
	Cluster
	ctx       context.Context
	http      *http.Request
	route     *Route
	user      *api.User
	container *api.TaskContainer
	// stacks caches the stack of each object by its id. Read it through knownStacks or stackOf.
	stacks map[string]string
	// projectObjects has the objects that a project declares, and those that were looked up for it. It is nil for other requests.
	projectObjects map[objectRef]owned
	// backupsChecked is set by checkBackups. Until then each backup setting of a new spec needs its grant.
	backupsChecked bool
	// specs caches the specs of all services. Read it through allSpecs.
	specs []swarm.ServiceSpec
	// hidden caches the answers of confidential by stack.
	hidden map[string]*redact.Values
	// deployedStack is the stack that the request changes, and sentVariables are those of its project. Refusals hide their values.
	deployedStack string
	sentVariables map[string]string
}

// Check returns an error unless the user may make the request. It rewrites the request and its route to what it checked. container is
// what a route on a container is about, else nil. The answer must pass through the Filter, if there is one.
func Check(r *http.Request, route *Route, user *api.User, cluster Cluster, container *api.TaskContainer) (Filter, error) {
	if user.IsAdmin() {
		return nil, nil
	}
	user, err := withPreviews(r.Context(), cluster.Features, user)
	if err != nil {
		return nil, err
	}
	q := &request{Cluster: cluster, ctx: r.Context(), http: r, route: route, user: user, container: container}
	rule, hasRule := ruleOf(r.Method, *route)
	// An HTTP/2 request goes straight to the builder, whatever its path says, so no rule describes it.
	bypassesRoutes := r.ProtoMajor != 1
	// A container that belongs to no task is in no stack, so no role covers it.
	isStandaloneContainer := route.OnContainer() && container == nil
	if !hasRule || bypassesRoutes || isStandaloneContainer {
		return nil, q.refuseRoute()
	}
	if err := rule.allow(q); err != nil {
		return nil, err
	}
	q.route.Apply(r)
	if rule.show == nil {
		return nil, nil
	}
	return func(o Object) bool { return rule.show(q, o) }, nil
}

// readFromLeader returns the whole answer of a route without {id}, whatever the user may see of it.
func readFromLeader[Out any](ctx context.Context, features api.FeaturesClient, row *endpoint.Of[endpoint.None, Out], query string) (Out, error) {
	var answer Out
	reply, err := features.Read(ctx, &api.FeatureRequest{Route: (*endpoint.Row)(row).Pattern(), Query: query})
	if err == nil {
		err = json.Unmarshal(reply.Json, &answer)
	}
	return answer, err
}

// withBody decodes the request's body, checks it, and replaces it with what was checked.
func withBody[T any](q *request, check func(*T) error) error {
	var body T
	dec := json.NewDecoder(io.LimitReader(q.http.Body, maxBody))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&body); err != nil {
		return errkind.Invalid("invalid JSON, or more than %d bytes: %v", maxBody, err)
	}
	if err := check(&body); err != nil {
		return err
	}
	b, err := json.Marshal(body)
	q.http.Body = io.NopCloser(bytes.NewReader(b))
	q.http.ContentLength = int64(len(b))
	q.http.TransferEncoding = nil
	return err
}

// dropped is the type of a field that some clients send and that means nothing here. Tag it omitzero, so that it is not passed on.
type dropped struct{}

func (*dropped) UnmarshalJSON([]byte) error { return nil }
