package drive

import (
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

// returnDependsOn is part of the rollback of a failed deploy.
func (p *pass) returnDependsOn() {
	if p.Source != project.FromDocker { // Docker's client sends no depends_on, so it has changed none.
		ledger.PutDependsOn(p.tx, p.Stack, p.DependedOn)
	}
}
