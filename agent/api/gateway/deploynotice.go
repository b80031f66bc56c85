package gateway

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/protection"
)

const noticeTimeout = 30 * time.Second

// serveAPI serves a route of Docker's API. If the request is part of docker stack deploy, the leader gets a notice before and after it.
// So the leader can judge the deploy, and refuse the request while the stack is locked.
func (c *call) serveAPI() error {
	deploy, needsNotice := c.stackDeploys.observe(c)
	m, err := c.manager()
	if !needsNotice || err != nil || !c.mayDeployStack(deploy.stack) {
		c.API.ServeHTTP(c.w, c.r)
		return nil
	}

	err = c.notifyLeader(m.Features, deploy, c.pendingNotice())
	if err != nil && !cannotTrackDeploy(err) {
		return err
	}
	isTracked := err == nil

	response := &statusWriter{ResponseWriter: c.w}
	c.API.ServeHTTP(response, dockerapi.AsStackDeploy(c.r))

	if isTracked {
		isRefusedWrite := response.status >= http.StatusBadRequest && c.r.Method != http.MethodGet
		// If this notice is lost, the leader stops waiting by itself.
		_ = c.notifyLeader(m.Features, deploy, project.Notice{Refused: isRefusedWrite})
	}
	return nil
}

func (c *call) mayDeployStack(stack string) bool {
	return c.user == nil || c.user.MayDeploy(stack)
}

// cannotTrackDeploy reports whether a notice has failed because the leader is too old, or the stack is beyond the limits of a deploy.
// Only then does the command go on without a verdict.
func cannotTrackDeploy(err error) bool {
	return errdefs.IsNotImplemented(err) || errdefs.IsFailedPrecondition(err) || errdefs.IsInvalidArgument(err)
}

// notifyLeader sends a notice even if the client has left, because its request may have taken effect.
func (c *call) notifyLeader(leader api.FeaturesClient, deploy stackDeploy, notice project.Notice) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.r.Context()), noticeTimeout)
	defer cancel()

	notice.Key = deploy.key
	notice.Confined = c.user != nil && !c.user.IsAdmin()
	body, _ := json.Marshal(notice) // Strings and booleans always encode.

	// It is sent as a read because it is safe to repeat at the next leader.
	_, err := leader.Read(ctx, &api.FeatureRequest{Route: project.RouteNotice, Ref: deploy.stack, Body: body})
	return err
}

// pendingNotice says what the request is about to do.
func (c *call) pendingNotice() project.Notice {
	notice := project.Notice{Pending: true, Removes: c.r.Method == http.MethodDelete}
	if c.route.Kind != "services" {
		return notice
	}

	var spec struct {
		Name         string
		Labels       map[string]string
		UpdateConfig struct{ FailureAction string }
	}
	c.peekAtSpec(&spec)

	notice.Service = cmp.Or(c.route.Ref, spec.Name)
	notice.FailureAction = spec.UpdateConfig.FailureAction
	notice.Mentions = protection.Mentioned(&swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: spec.Labels}})
	return notice
}

// peekAtSpec decodes the request's body, and leaves all of it for the handler to read.
func (c *call) peekAtSpec(spec any) {
	var consumed bytes.Buffer
	body := io.TeeReader(io.LimitReader(c.r.Body, api.MaxSpecBytes), &consumed)
	_ = json.NewDecoder(body).Decode(spec) // The handler reports a malformed spec.
	c.r.Body = io.NopCloser(io.MultiReader(&consumed, c.r.Body))
}

// statusWriter remembers the status code of a response.
type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
