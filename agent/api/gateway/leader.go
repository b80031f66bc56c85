package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/runtime/errkind"
)

// maxFeatureBody is that of a project with its secrets and configs.
const maxFeatureBody = 3 << 20

// specBodies lead to new specs of services, whose images may have to be verified.
var specBodies = []reflect.Type{reflect.TypeFor[project.Project](), reflect.TypeFor[project.Rollback](), reflect.TypeFor[swarm.ServiceSpec]()}

// tooLargeError is for a body of more than maxFeatureBody.
func tooLargeError(c *call) error {
	if c.route.Row.In == reflect.TypeFor[project.Project]() {
		return errkind.Invalid("stack %.100s is larger than the limit of %d MiB, which includes its variables, secrets and configs: "+
			"split it, or copy large files into an image", c.route.Ref, maxFeatureBody>>20)
	}
	return errkind.Invalid("the request to %s is larger than the limit of %d MiB: send less at a time", c.route.Row.Pattern(), maxFeatureBody>>20)
}

// askLeader passes a request on to its handler in manager/feature.
func askLeader(ctx context.Context, c *call) (any, error) {
	m, err := c.manager()
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, maxFeatureBody))
	if _, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		return nil, tooLargeError(c)
	}
	if err != nil {
		return nil, errkind.Invalid("read the request: %v", err)
	}
	if c.r.Method != http.MethodGet {
		c.passClaimOn()
	}
	req := &api.FeatureRequest{Route: c.route.Row.Pattern(), Ref: c.route.Ref, Query: c.r.URL.RawQuery, Body: body}
	var reply *api.FeatureReply
	switch {
	case c.r.Method == http.MethodGet:
		reply, err = m.Features.Read(ctx, req)
	case slices.Contains(specBodies, c.route.Row.In):
		reply, err = c.askVerified(m, req)
	default:
		reply, err = m.Features.Write(ctx, req)
	}
	// An error without a reason is gRPC's own: the leader lacks the whole service.
	if status.Code(err) == codes.Unimplemented && api.ReasonOf(err).Code == "" {
		return nil, errkind.NotBuilt("the leader is of an older version: %s", api.LevelAdvice)
	}
	return json.RawMessage(reply.GetJson()), err
}
