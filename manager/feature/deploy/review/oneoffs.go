package review

import (
	"skein/manager/api/oneoff"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

// RunningOneOffs names the one-off commands that run: old code may meet a migration, and no deploy clears a forgotten console.
// It leaves out their arguments, which may hold a password.
func RunningOneOffs(c *Change, to Reader) {
	if c.Intent.EditsRunningSpecs() {
		return
	}

	for _, svc := range ledger.ServicesAndOneOffs(c.Cluster, c.Stack) {
		if oneoff.Is(svc.Spec) && ledger.LiveTasks(c.Cluster, svc) > 0 {
			to.Event(project.Informs, `a one-off command keeps running with the version that it started with; "skein service rm %s" ends it`, svc.Name)
		}
	}
}
