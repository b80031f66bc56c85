package drive

import (
	"slices"
	"time"

	"skein/manager/store"
	"skein/manager/store/firststart"
)

// firstStartPause is how long a new service, which may be nil, may make no progress because its failed health checks do not count.
// Only nodes know the check of an image, which therefore has to make do with MaxStall.
func firstStartPause(tx store.ReadTx, svc *store.Service) time.Duration {
	if svc == nil || svc.Spec.TaskTemplate.ContainerSpec == nil {
		return 0
	}
	check := svc.Spec.TaskTemplate.ContainerSpec.Healthcheck
	if check == nil || slices.Equal(check.Test, []string{"NONE"}) {
		return 0
	}

	isPlaced := false
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		isPlaced = t.NodeID() != ""
		return !isPlaced
	})
	if !isPlaced {
		return 0
	}

	// The file's own start period runs at the same time, and allowedPause has counted it.
	return max(0, firststart.Period(tx, svc, svc.Revision)-check.StartPeriod)
}
