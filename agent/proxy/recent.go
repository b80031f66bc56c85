package proxy

import (
	"errors"
	"time"

	"skein/agent/proxy/recent"
	"skein/manager/api/requestspb"
)

// Requests answers the managers' queries for this node's recent requests.
func (p *Proxy) Requests() requestspb.RequestsServer { return p.recent }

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
		BrokeOff: x.brokeOff,
		IsShed:   errors.Is(x.err, errOverloaded),
		IsStream: x.isEndless && !x.grpc, // most calls of gRPC are short
		IsLogged: x.to.Log,
	}
	if x.backend != nil {
		r.TaskID = x.backend.task
	}
	x.proxy.recent.Add(x.to.service.record.ServiceId, &r)
}
