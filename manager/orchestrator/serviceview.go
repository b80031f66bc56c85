package orchestrator

import (
	"time"

	"skein/manager/lineage"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/memberstate"
	"skein/manager/store/updatestate"
)

// serviceView answers questions about a service and its tasks. It knows no slots, and can neither write nor ask for a later look.
type serviceView struct {
	*cache
	view     store.ReadTx
	svc      *store.Service
	stored   *store.Service // svc, unless the view is of the old version beside a canary
	now      int64
	opts     serviceOptions
	isMember bool // the service belongs to a member set

	// Each of these is nil until it is needed.
	match       *lineage.Matcher
	updateRules *updatestate.Rules
	inPlace     *placement.InPlace
	sole        *string   // see soleWriter
	startups    []startup // of the service's dependencies
}

// viewOf decodes nothing, since "status" calls it for every service. Callers outside the controller use a new cache.
func (c *cache) viewOf(view store.ReadTx, svc *store.Service, now time.Time) *serviceView {
	return &serviceView{
		cache: c, view: view, svc: svc, stored: svc, now: now.UnixNano(),
		opts: serviceOptionsOf(svc.Spec.Labels), isMember: memberstate.IsMember(svc),
	}
}
