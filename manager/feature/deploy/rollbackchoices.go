package deploy

import (
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// rollbackChoices tells a client which rollbacks are worth offering.
func rollbackChoices(tx store.ReadTx, name string) *project.RollbackChoices {
	choices := &project.RollbackChoices{}
	if req, n, err := earlier(tx, name, 0); err == nil { // An error means that such a rollback would be refused.
		leadsNowhere := req.Restoration != nil && req.Restoration.Further == 0
		if !leadsNowhere {
			choices.Default = n
		}
	}

	// The newest revision that took effect is in force, unless the stack was removed.
	isPastCurrent := len(ledger.Capture(tx, name).Services) == 0
	for _, point := range ledger.ReturnPoints(tx, name) {
		if isPastCurrent && point.IsGood() && point.Content.Services != nil {
			choices.Good = append(choices.Good, point.Revision)
		}
		isPastCurrent = isPastCurrent || point.TookEffect()
	}
	return choices
}
