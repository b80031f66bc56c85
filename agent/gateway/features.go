package gateway

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// maxFeatureBody is that of a project with its secrets and configs.
const maxFeatureBody = 3 << 20

// featureKinds are the kinds of routes that the leader answers: see manager/feature.
var featureKinds = []string{
	"skein/acme", "skein/alerts", "skein/audit", "skein/canaries", "skein/certificates", "skein/changes", "skein/clustervolumes", "skein/configs",
	"skein/cron", "skein/decisions", "skein/deploys", "skein/drains", "skein/load", "skein/logs", "skein/receivers",
	"skein/recovery", "skein/routes", "skein/secrets", "skein/series", "skein/stacks", "skein/updates",
}

func askLeader(c *call, m *Manager) (any, error) {
	body, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, maxFeatureBody))
	if err != nil {
		return nil, errkind.Invalid("read the request, of at most %d bytes: %v", maxFeatureBody, err)
	}
	req := &api.FeatureRequest{Route: c.route.Pattern(c.r.Method), Ref: c.route.Ref, Query: c.r.URL.RawQuery, Body: body}
	var reply *api.FeatureReply
	switch {
	case c.r.Method == http.MethodGet:
		reply, err = m.Features.Read(c.r.Context(), req)
	case c.route.Kind == "skein/stacks" || c.route.Kind == "skein/updates":
		reply, err = c.askVerified(m, req)
	default:
		reply, err = m.Features.Write(c.r.Context(), req)
	}
	if errdefs.IsNotImplemented(err) && strings.Contains(err.Error(), api.Features_ServiceDesc.ServiceName) {
		return nil, errkind.NotBuilt("the leader is of an older version: %s", api.LevelAdvice)
	}
	return json.RawMessage(reply.GetJson()), err
}
