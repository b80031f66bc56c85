package deploy

import (
	"skein/manager/api/volume"
	"skein/manager/store"
)

// StandbysInTransit returns the services whose standby settings a deploy may yet hand to another service, each with its stack. A deploy
// writes one service after the other, so for a while no service may have those settings, although nobody has ended them.
func StandbysInTransit(tx store.ReadTx) (stackByService map[string]string) {
	stackByService = map[string]string{}
	for _, stack := range stacks.Names(tx, "") {
		// A deploy whose record does not decode hands nothing over.
		_ = store.Try(func() {
			for service, labels := range policiesInTransit(tx, stack) {
				if policies, _ := volume.StandbyPolicies(labels); len(policies) > 0 { // The labels were checked when they were set.
					stackByService[service] = stack
				}
			}
		})
	}
	return stackByService
}

func policiesInTransit(tx store.ReadTx, stack string) map[string]map[string]string {
	if last := loadLatest(tx, stack); last != nil && Busy(tx, stack) {
		return last.Policies
	}
	return strandedPolicies(tx, stack)
}
