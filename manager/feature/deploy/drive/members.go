package drive

import (
	"slices"
	"time"

	"skein/manager/api/memberset"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/orchestrator"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

func (p *pass) memberSetOf(svc *store.Service) memberset.Set {
	set, lookAgain := orchestrator.MemberSetOf(p.tx, svc, p.now)
	if lookAgain != 0 {
		p.wakeAt(time.Unix(0, lookAgain))
	}
	return set
}

// explainHold says which member the update of a service waits for.
func (p *pass) explainHold(svc *store.Service, status *servicestatus.Status) {
	for _, hold := range p.memberSetOf(svc).Waits() {
		if hold.Member.ServiceID != svc.Id || status.Done {
			continue
		}
		status.Detail = "waits: " + hold.Cause()
		if hold.Lasts() {
			status.Detail += "; bring it back, or deploy with --force"
		}
	}
}

// givesUpOn reports whether a forced deploy may succeed without a task of the service, because other members of its set run.
func (p *pass) givesUpOn(svc *store.Service) bool {
	serves := func(m memberset.Member) bool { return m.ServiceID != svc.Id && m.State.Serves() }
	return p.Options.Force && slices.ContainsFunc(p.memberSetOf(svc).Members, serves)
}

// repairsMember reports whether a step has a missing member for which another step of the deploy is held. It must then not wait for the
// services that it depends on, or the two would wait for each other.
func (p *pass) repairsMember(st *ledger.Step) bool {
	svc := p.service(st.Name)
	set := p.memberSetOf(svc)
	missing := func(m memberset.Member) bool { return m.ServiceID == svc.Id && m.State == memberset.Missing }
	return slices.ContainsFunc(set.Members, missing) && len(set.Waits()) > 0
}
