package skeinapi

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/redact"
	"skein/runtime/errkind"
)

func (s *server) serviceRoutes() []Route {
	return []Route{
		endpoint.Bind(endpoint.ListRevisions, s.listRevisions),
		endpoint.BindBody(endpoint.RollBackService, s.rollBack),
		endpoint.Bind(endpoint.PlanRebalance, s.rebalance),
		endpoint.Bind(endpoint.Rebalance, s.rebalance),
	}
}

func (s *server) listRevisions(ctx context.Context, r Request) ([]endpoint.Raw[endpoint.Revision], error) {
	ctl, err := dockerapi.Control(ctx, s.Swarm)
	if err != nil {
		return nil, err
	}
	number := func(name, text string) uint64 {
		n, e := strconv.ParseUint(text, 10, 64)
		if text != "" && e != nil && err == nil {
			err = errkind.Invalid("invalid value for %q: %q is not a number", name, text)
		}
		return n
	}
	req := &api.RevisionsRequest{Ref: r.Ref, ShowCredentials: r.Query.Has(redact.Query)}
	req.Before = number("before", r.Query.Get("before"))
	req.Limit = uint32(min(number("limit", r.Query.Get("limit")), 1<<31))
	for _, text := range r.Query["number"] {
		for one := range strings.SplitSeq(text, ",") {
			req.Numbers = append(req.Numbers, number("number", one))
		}
	}
	if err != nil {
		return nil, err
	}
	reply, err := ctl.ListRevisions(ctx, req)
	list := []endpoint.Raw[endpoint.Revision]{}
	for _, object := range reply.GetJson() {
		list = append(list, endpoint.Raw[endpoint.Revision]{RawMessage: object})
	}
	return list, err
}

func (s *server) rollBack(ctx context.Context, r Request, req endpoint.RollbackRequest) (out swarm.ServiceUpdateResponse, _ error) {
	ctl, err := dockerapi.Control(ctx, s.Swarm)
	if err != nil {
		return out, err
	}
	if req.To == 0 {
		return out, errkind.Invalid("rollback of service %s: To is missing: it is the number of a revision, "+
			"as GET /skein/services/%s/revisions lists them", r.Ref, r.Ref)
	}
	if req.Version == 0 {
		obj, err := ctl.GetService(ctx, &api.GetRequest{Ref: r.Ref})
		if err != nil {
			return out, err
		}
		var svc swarm.Service
		if err := json.Unmarshal(obj.GetJson(), &svc); err != nil {
			return out, err
		}
		r.Ref, req.Version = svc.ID, svc.Version.Index
	}
	kind := "revision"
	if req.LastGood {
		kind = endpoint.RollbackLastGood
	}
	reply, err := ctl.UpdateService(ctx, &api.UpdateRequest{Ref: r.Ref, Version: req.Version, Rollback: kind, RollbackTo: req.To})
	return swarm.ServiceUpdateResponse{Warnings: reply.GetWarnings()}, err
}

func (s *server) rebalance(ctx context.Context, r Request) ([]endpoint.TaskMove, error) {
	ctl, err := dockerapi.Control(ctx, s.Swarm)
	if err != nil {
		return nil, err
	}
	reply, err := ctl.Rebalance(ctx, &api.RebalanceRequest{Service: r.Query.Get("service"), Apply: r.HTTP.Method == http.MethodPost})
	moves := []endpoint.TaskMove{}
	for _, m := range reply.GetMoves() {
		moves = append(moves, endpoint.TaskMove{
			TaskID: m.GetTaskId(), ServiceID: m.GetServiceId(), ServiceName: m.GetServiceName(), Slot: m.GetSlot(), FromNode: m.GetFromNode(),
			FromHostname: m.GetFromHostname(), ToNode: m.GetToNode(), ToHostname: m.GetToHostname(), Moving: m.GetMoving(),
		})
	}
	return moves, err
}
