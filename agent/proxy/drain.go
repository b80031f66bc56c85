package proxy

import (
	"net/http"
	"slices"
	"strings"

	"skein/agent/proxy/lasting"
)

// This file says which responses a drain may end, and tells the drain when somebody waits for it. Package lasting has the times.

// isStream reports whether the response is a WebSocket or an event stream, whose clients connect again when it ends.
func (x *exchange) isStream() bool {
	isEventStream := x.in.Method == http.MethodGet && strings.HasPrefix(x.answer.Header.Get("Content-Type"), "text/event-stream")
	return isEventStream || x.isUpgraded()
}

func (x *exchange) isUpgraded() bool { return x.answer.StatusCode == http.StatusSwitchingProtocols }

// followForDrain returns nil for a response that no drain ends, such as that to a POST: its client could not safely ask again.
func (x *exchange) followForDrain(conn *directConn, hasArrivedWhole bool) *lasting.Response {
	drain := x.backend.drain

	switch {
	case x.awaitsGRPCStatus():
		return drain.Follow(lasting.GRPCStream, x.followGRPCStream())
	case x.grpc:
		return drain.Follow(lasting.GRPCStream, x.cancel)
	case x.isUpgraded():
		return drain.Follow(lasting.WebSocket, x.cancel)
	case x.isStream():
		return drain.Follow(lasting.EventStream, x.resetter(conn))
	case x.in.Method == http.MethodGet && !hasArrivedWhole:
		return drain.Follow(lasting.Download, x.resetter(conn))
	}
	return nil
}

// resetter returns a function that ends the request with a TCP reset. Many servers notice a plain close only at their next write, and
// their node would wait for the half-open connection until then.
func (x *exchange) resetter(conn *directConn) func() {
	cancel := x.cancel

	return func() {
		if conn != nil {
			_ = conn.SetLinger(0) // It fails only if the connection is closed already.
		}
		cancel()
	}
}

// hasEndedByDrain is for a response that is over. Other bodies show by their reads whether a cut came in time to cost anything.
func (x *exchange) hasEndedByDrain() bool {
	switch {
	case x.grpcStream != nil:
		return x.grpcStream.wasCut && x.backend.drain.HasBegun()
	case x.response.status == http.StatusSwitchingProtocols:
		return x.lasting.WasCut()
	case x.err != nil: // The task may have stopped before its header, as in a long upload.
		return x.backend != nil && x.backend.drain.HasBegun() && x.refusal(x.err) == errNoAnswer
	}
	return x.attempt != nil && x.attempt.body.wasCut
}

// hurryDrains is for a request that waits for the successor of a draining task. It does nothing while a task is ready.
func (to *target) hurryDrains() {
	tasks := to.rotation.Load()
	if tasks.hasReady() || tasks.isHurried.Swap(true) {
		return
	}

	for _, b := range tasks.draining {
		b.drain.Hurry()
	}
}

// mayHoldUpOthers reports whether this node has requests at the last task of a service, which drains, and has heard of none that waits.
func (t *table) mayHoldUpOthers() bool {
	for _, s := range t.services {
		if s.mayHoldUpOthers() {
			return true
		}
	}
	return false
}

func (s *service) mayHoldUpOthers() bool {
	if s.StreamGrace == 0 || !s.drains.Load() || s.traffic.inFlight.Load() == 0 {
		return false
	}

	return slices.ContainsFunc(s.targets, func(to *target) bool {
		tasks := to.rotation.Load()
		return !tasks.hasReady() && !tasks.isHurried.Load()
	})
}

// hurryDrainsOf is for the services of which another node holds requests. A socket seldom enters where the next page does.
func (p *Proxy) hurryDrainsOf(serviceIDs []string) {
	services := p.table.Load().services

	for _, id := range serviceIDs {
		if s := services[id]; s != nil {
			for _, to := range s.targets {
				to.hurryDrains()
			}
		}
	}
}
