// This file adds backup and standby policies to rollout histories, and judges that they belong to the volume: only a file that says so
// lowers them, and only a file turns automatic failover on.

package data

import (
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

const staysProtected = "6 protection belongs to the data"

const (
	restoresLabels defect = "a rollback restores the policies of its revision"
	endsUnasked    defect = "a file without policies ends them"
)

// The verb "policy" edits the stack's file. Its target is the service that gets the labels, and its value one of these.
const (
	noKeys    = "none"
	turnedOff = "off"
	brief     = "brief"
	thorough  = "thorough"
)

// backupTarget does not exist, since these histories make no backups. So a deploy has to allow it.
const backupTarget = "offsite"

// cover is how the volume pg is protected.
type cover struct {
	keep     int // 0: it has no backups
	standby  bool
	failover bool
}

var coverOfFile = map[string]cover{
	turnedOff: {},
	brief:     {keep: 2, standby: true},
	thorough:  {keep: 9, standby: true, failover: true},
}

// policies is what a history knows about the protection of pg.
type policies struct {
	file     step // the last edit
	deployed step // the edit of the deploy whose request is under way
	seen     cover
	lastKeep int // of the backups that were made last, which are still on their target
}

// withPolicies has somebody edit the policies before each deploy, in every third history.
func (s script) withPolicies() script {
	if s.seed%3 != 1 {
		return s
	}
	random := rand.New(rand.NewPCG(s.seed, 4))
	var steps []step
	for i, next := range s.steps {
		if i == 0 || next.verb == "deploy" {
			steps = append(steps, step{verb: "policy", target: oneOf(random, web, web, worker), value: oneOf(random, noKeys, noKeys, turnedOff, brief, thorough, thorough)})
		}
		steps = append(steps, next)
	}
	s.steps = steps
	return s
}

// addPolicies gives a service of the file the volume, and its labels. The volume binds no task to a node, which other rules would notice.
func (r *rollouts) addPolicies(spec *swarm.ServiceSpec, service string) {
	if !slices.ContainsFunc(r.steps, func(s step) bool { return s.verb == "policy" }) {
		return
	}
	spec.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeVolume, Source: "pg", Target: "/pg", ReadOnly: true}}
	spec.Labels["skein.volume.home"] = "off"
	edit := r.policies.file
	if edit.value == noKeys && r.defect == endsUnasked {
		edit.value = turnedOff
	}
	if edit.target != service || edit.value == noKeys {
		return
	}
	if edit.value == turnedOff {
		spec.Labels["skein.backup.pg.enabled"] = "off"
		spec.Labels["skein.standby.pg.enabled"] = "off"
		return
	}
	spec.Labels["skein.backup.pg.to"] = backupTarget
	spec.Labels["skein.backup.pg.keep"] = strconv.Itoa(coverOfFile[edit.value].keep)
	spec.Labels["skein.standby.pg.every"] = "1m"
	if coverOfFile[edit.value].failover {
		spec.Labels["skein.standby.pg.failover"] = "30s"
	}
}

// beginDeployOfPolicies allows a request to change the protection as the file says. It may take seconds, if it tests a failing site first.
func (r *rollouts) beginDeployOfPolicies() {
	r.locked(func() { r.policies.deployed = r.policies.file })
}

func (r *rollouts) endDeployOfPolicies(tx store.ReadTx) {
	r.judgeProtection(tx)
	r.policies.deployed = step{}
}

// judgeDeployOfPolicies checks that a deploy which has written its services follows its file.
func (r *rollouts) judgeDeployOfPolicies(tx store.ReadTx) {
	got := coverOf(tx)
	want, explicit := coverOfFile[r.policies.file.value]
	if explicit && got != want || !explicit && got.failover {
		r.violate(staysProtected, "the file says %q, and the volume has %+v", r.policies.file.value, got)
	}
	if !explicit && got.keep > 0 {
		r.counts["policies kept"]++
	}
}

func coverOf(tx store.ReadTx) (c cover) {
	for _, svc := range tx.Services() {
		labels := svc.Spec.Labels
		if keep, err := strconv.Atoi(labels["skein.backup.pg.keep"]); err == nil && (c.keep == 0 || keep < c.keep) {
			c.keep = keep
		}
		c.standby = c.standby || labels["skein.standby.pg.every"] != ""
		c.failover = c.failover || labels["skein.standby.pg.failover"] == "30s"
	}
	return c
}

// judgeProtection runs after each entry of the log, since one moment without a policy is enough to delete a standby copy.
func (r *rollouts) judgeProtection(tx store.ReadTx) {
	p := &r.policies
	before, now := p.seen, coverOf(tx)
	if now == before {
		return
	}
	asked, explicit := coverOfFile[p.deployed.value]
	followsFile := explicit && now == asked
	lowered := now.keep < before.keep || before.standby && !now.standby
	deletesBackups := now.keep > 0 && now.keep < p.lastKeep
	mayDropWrites := now.failover && !before.failover
	if !followsFile && (lowered || deletesBackups || mayDropWrites) {
		r.violate(staysProtected, "the volume had %+v and has %+v, which no file has asked for", before, now)
	}
	p.seen = now
	if now.keep > 0 {
		p.lastKeep = now.keep
	}
}

// rollBackService makes a request Docker's rollback.
func (r *rollouts) rollBackService(service string, spec *swarm.ServiceSpec, request *api.UpdateRequest) {
	var previous *swarm.ServiceSpec
	r.inspect(func(tx store.ReadTx) { previous = stackService(tx, service).Previous })
	if r.defect == restoresLabels && previous != nil {
		*spec = *previous
		return
	}
	request.Rollback = "previous"
}
