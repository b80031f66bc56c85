// This file judges what Docker's client learns of a job. It ends with an error only if the API calls the service's update paused.

package data

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

const failedJobShows = "Docker's client is told of a failed job, and of no other"

const (
	hidesFailedJobs defect = "the API shows only the stored state of an update"
	pausesAllJobs   defect = "the API calls each job paused"
)

// judgeJob runs when a history has come to rest.
func (h *shaped) judgeJob() {
	object, err := h.term.control.GetService(h.ctx, &api.GetRequest{Ref: "shop_web"})

	var shown swarm.Service
	if err := cmp.Or(err, json.Unmarshal(object.GetJson(), &shown)); err != nil {
		panic(err)
	}

	isPaused := shown.UpdateStatus != nil && shown.UpdateStatus.State == swarm.UpdateStatePaused
	isPaused = isPaused && h.defect != hidesFailedJobs || h.defect == pausesAllJobs

	// Without a restart policy, a job is tried for ever.
	policy := shown.Spec.TaskTemplate.RestartPolicy
	givesUp := policy != nil && policy.Condition == swarm.RestartPolicyConditionNone
	v := releaseOf(&shown.Spec)

	// Each revision is a run of its own. The last one may still wait for its nodes, although the same version has crashed before.
	var run uint64
	h.inspect(func(tx store.ReadTx) { run = stackService(tx, web).Revision })

	h.locked(func() {
		hasCrashed := slices.ContainsFunc(h.processes, func(p *process) bool { return v.isRunBy(p) && p.revision == run && p.crashed })
		if isPaused && !givesUp || !isPaused && givesUp && hasCrashed {
			h.violate(failedJobShows, "%v has the restart policy %s, and the update status %s", v, encode(policy), encode(shown.UpdateStatus))
		}
	})
}
