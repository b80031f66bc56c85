// This file keeps a job that nothing waits for, such as a backfill, from holding up or failing the deploys that do not change it.

package drive

import (
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
)

// leavesJobAlone reports whether a step is that of an unchanged background job that is not done. No rollback writes a job, so the
// revision needs no proof of it.
func (p *pass) leavesJobAlone(st *ledger.Step) bool {
	// Docker's stack deploy writes each job, which runs it again.
	if st.Action != "" || p.Source == project.FromDocker || !p.target.IsBackgroundJob(st.Name) {
		return false
	}

	// A job that is done is judged as any service, so that the record shows its completion: see sawCompletion.
	job := p.service(st.Name)
	return job == nil || !servicestatus.Read(p.tx, job, time.Time{}, p.now).Done
}
