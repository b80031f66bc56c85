package proxy

import (
	"context"
	"errors"
	"net/http"
	"time"

	"skein/agent/proxy/recent"
	"skein/manager/api/requestspb"
)

// Requests answers the managers' queries for this node's recent requests, and for its open streams.
func (p *Proxy) Requests() requestspb.RequestsServer { return requestsServer{proxy: p} }

type requestsServer struct {
	requestspb.UnimplementedRequestsServer
	proxy *Proxy
}

// Recent implements requestspb.RequestsServer.
func (s requestsServer) Recent(ctx context.Context, q *requestspb.Query) (*requestspb.Reply, error) {
	if !q.CountStreams {
		return s.proxy.recent.Recent(ctx, q)
	}

	byTask := map[string]uint32{}
	for _, serviceID := range q.ServiceIds {
		for taskID, count := range s.proxy.openStreams(serviceID) {
			byTask[taskID] = uint32(count)
		}
	}
	return &requestspb.Reply{OpenStreams: &requestspb.OpenStreams{ByTask: byTask}}, nil
}

// keepRecent hands a request that has ended to package recent, unless it is Skein's own.
func (x *exchange) keepRecent(began time.Time) {
	if x.to.isPage() || x.isTest() {
		return
	}

	r := recent.Request{
		Began:    began,
		Duration: time.Since(began),
		AtTask:   x.atTask,
		Status:   x.response.status,
		Method:   x.in.Method,
		Host:     x.host,
		URL:      x.in.URL,
		Client:   x.client.addr,
		Cut:      x.cutKind(),
		BrokeOff: x.brokeOff,
		IsShed:   errors.Is(x.err, errOverloaded),
		IsStream: x.isEndless && !x.grpc, // most calls of gRPC are short
		IsLogged: x.to.Log,
	}
	if x.backend != nil {
		r.TaskID = x.backend.task
		r.Revision = x.backend.revision
	}
	x.proxy.recent.Add(x.to.service.record.ServiceId, &r)
}

func (x *exchange) cutKind() requestspb.Cut {
	switch {
	case !x.wasCut:
		return requestspb.Cut_NOT_CUT
	case x.response.status == http.StatusSwitchingProtocols:
		return requestspb.Cut_WEBSOCKET
	case x.isEndless:
		return requestspb.Cut_STREAM
	}
	return requestspb.Cut_RESPONSE
}
