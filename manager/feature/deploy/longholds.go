package deploy

import (
	"time"

	"skein/manager/api/project"
	"skein/manager/api/setting"
)

// longHold is from when on callers may have run out of workers, because all of those waited for a connection.
const longHold = 5 * time.Second

// noteLongHolds tells the user of a deploy that has just succeeded how to spare callers such a wait.
func (s *server) noteLongHolds(p *pass) {
	if p.State != project.Succeeded || s.control.Observer == nil {
		return
	}

	observer := s.control.Observer()
	if observer == nil {
		return
	}

	for _, name := range keys(p.target.Services) {
		svc := p.target.Services[name]
		held := observer.LastHold(svc.ID)
		ownerHasChosen := setting.HoldTimeout.Lookup(svc.Spec.Labels) != nil
		if held.For <= longHold || held.Since.Before(p.Started) || ownerHasChosen {
			continue
		}

		p.log("New connections to %s were held for %v while it was replaced. If its callers can do without it, set skein.hold.timeout, "+
			"as in x-skein: {hold: {timeout: 0s}}. They are then refused meanwhile, which a reverse proxy turns into 502.", name, held.For.Round(time.Second))
	}
}
