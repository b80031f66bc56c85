package drive

import (
	"time"

	"skein/manager/api/project"
	"skein/manager/api/setting"
	"skein/manager/feature/deploy/ledger"
)

// longHold is from when on callers may have run out of workers, because all of those waited for a connection.
const longHold = 5 * time.Second

// expiredHold is the default of skein.hold.timeout, after which connections are refused.
const expiredHold = 30 * time.Second

// noteLongHolds tells the user of a deploy that has just succeeded about such a wait.
func (d *Driver) noteLongHolds(p *pass) {
	if p.State != project.Succeeded || d.observer == nil {
		return
	}

	observer := d.observer()
	if observer == nil {
		return
	}

	for _, name := range ledger.SortedKeys(p.target.Services) {
		svc := p.target.Services[name]
		held := observer.LastHold(svc.ID)
		ownerHasChosen := setting.HoldTimeout.Lookup(svc.Spec.Labels) != nil
		if held.For <= longHold || held.Since.Before(p.Started) || ownerHasChosen {
			continue
		}

		waited := held.For.Round(time.Second)
		var outcome string
		if waited >= expiredHold {
			outcome = " That is the limit, so some may have failed."
		}
		p.Log("Requests to %s waited up to %v during the restart.%s", name, waited, outcome)
	}
}
