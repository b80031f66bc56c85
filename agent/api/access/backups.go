package access

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/api/volume"
)

// runBackups allows a deployer to start the backups that the stack's services already have.
func runBackups(q *request) error {
	if err := q.needDeployer("start a backup"); err != nil {
		return err
	}
	return withBody(q, func(sel *backup.Selection) error {
		if sel.All {
			return fmt.Errorf("%w: name a volume, or use --stack", q.onlyAdmins("back up the whole cluster"))
		}
		if sel.Stack != "" {
			if err := q.needRole(api.UserDeploy, sel.Stack, "stack "+sel.Stack); err != nil {
				return err
			}
		}
		statuses, err := readFromLeader(q.ctx, q.Features, endpoint.GetBackupStatus, "")
		if err != nil {
			return err
		}
		return q.checkSelection(sel, statuses)
	})
}

// checkSelection allows the volumes that a backup names, and the folders that it would read.
func (q *request) checkSelection(sel *backup.Selection, statuses []backup.Status) error {
	for _, name := range sel.Volumes {
		own := func(s backup.Status) bool { return s.Name == name && q.user.MayDeploy(s.Stack) }
		if !slices.ContainsFunc(statuses, own) {
			return q.denied(`back up volume %.200q: no stack that the user deploys has backups of it. See "skein backup status"`, name)
		}
	}
	return q.needFolderGrants(sel, statuses)
}

// needFolderGrants wants the grant for the path of each project folder that a backup would read. The volumes of a service are saved together.
func (q *request) needFolderGrants(sel *backup.Selection, statuses []backup.Status) error {
	for _, folder := range statuses {
		takesFolderAlong := func(s backup.Status) bool {
			return slices.Contains(sel.Volumes, s.Name) && s.Stack == folder.Stack && s.Service == folder.Service
		}
		isSelected := sel.Stack != "" && sel.Stack == folder.Stack || slices.ContainsFunc(statuses, takesFolderAlong)
		if !path.IsAbs(folder.Name) || !isSelected {
			continue
		}
		if err := q.needGrant("path", folder.Name); err != nil {
			return err
		}
	}
	return nil
}

// checkBackups wants a grant for each backup setting that a change adds, and for each that it takes away. decision is what the leader
// will make of the new specs; the zero value leaves them as they are. Standby settings never need a grant.
func (q *request) checkBackups(change protection.Change, decision protection.Decision) error {
	replaced, err := q.replacedSettings(change)
	if err != nil {
		return err
	}
	before, err := q.policiesInForce(slices.Concat(change.Before, replaced))
	if err != nil {
		return err
	}
	remaining := slices.Clone(change.Untouched)
	for _, spec := range change.After {
		remaining = append(remaining, decision.ApplyTo(spec))
	}
	after, err := q.policiesInForce(remaining)
	if err != nil {
		return err
	}
	if err := q.needBackupGrants(before, after); err != nil {
		return err
	}
	q.backupsChecked = true
	return nil
}

func (q *request) needBackupGrants(before, after policiesByVolume) error {
	var refusals []error
	added := before.lacks(after)
	for _, setting := range added {
		if err := q.needGrant("label", setting); err != nil {
			refusals = append(refusals, fmt.Errorf("this would add a backup setting: %w", err))
		}
	}
	removed := after.lacks(before)
	for _, setting := range removed {
		if err := q.needGrant("label", setting); err != nil {
			refusals = append(refusals, fmt.Errorf("this would remove a backup setting: %w", err))
		}
	}
	return errors.Join(refusals[:min(len(refusals), maxRefusals)]...)
}

// policiesByVolume has the labels of backup policies by volume, and then by the service that carries them.
type policiesByVolume map[string]map[string]map[string]string

func backupPolicies(specs []*swarm.ServiceSpec) policiesByVolume {
	policies := policiesByVolume{}
	for _, spec := range specs {
		for label, value := range spec.Labels {
			name, key, ok := volume.SplitLabel(label, backup.Label)
			if !ok || key == volume.KeyEnabled {
				continue
			}
			if policies[name] == nil {
				policies[name] = map[string]map[string]string{}
			}
			if policies[name][spec.Name] == nil {
				policies[name][spec.Name] = map[string]string{}
			}
			policies[name][spec.Name][label] = value
		}
	}
	return policies
}

// lacks returns the settings of other policies that these do not have, as LABEL=VALUE.
func (p policiesByVolume) lacks(other policiesByVolume) []string {
	var settings []string
	for name, carriers := range other {
		for service, labels := range carriers {
			own, sameCarrier := p[name][service]
			// A policy may go to another service only as a whole: without its "keep", it would delete backups sooner.
			if !sameCarrier && p.hasExactly(name, labels) {
				continue
			}
			for label, value := range labels {
				if have, ok := own[label]; !ok || have != value {
					settings = append(settings, label+"="+value)
				}
			}
		}
	}
	slices.Sort(settings)
	return slices.Compact(settings)
}

func (p policiesByVolume) hasExactly(volumeName string, policy map[string]string) bool {
	for _, labels := range p[volumeName] {
		if maps.Equal(labels, policy) {
			return true
		}
	}
	return false
}

func (q *request) checkBackupsOfProject(stored project.Stored, p *project.Project) error {
	if err := q.checkStackBackups(stored, p); err != nil {
		return err
	}
	var specs []swarm.ServiceSpec
	for _, s := range p.Services {
		specs = append(specs, s.Spec)
	}
	change := changeOfStack(stored, specs)
	if p.Prune {
		change.Untouched = nil
	}
	if p == stored.Target { // The project is an earlier revision, so this is a rollback.
		return q.checkBackups(change, decideRollback(change))
	}
	return q.checkBackups(change, protection.Deploy(change))
}

// checkBackupsOfReturn is for the specs that come back when a deploy fails or is cancelled, or a canary is aborted.
func (q *request) checkBackupsOfReturn(stored project.Stored, specs []swarm.ServiceSpec) error {
	change := changeOfStack(stored, specs)
	return q.checkBackups(change, decideRollback(change))
}

func (q *request) checkBackupsOfServiceRollback(current, earlier *swarm.ServiceSpec) error {
	change := replacement(current, earlier)
	return q.checkBackups(change, decideRollback(change))
}

func decideRollback(change protection.Change) protection.Decision {
	// The history only lengthens the retention of backups that come back, and those need their grants anyway.
	noHistory := func(func(*swarm.ServiceSpec) bool) {}
	return protection.RollBack(change, noHistory)
}

func replacement(current, next *swarm.ServiceSpec) protection.Change {
	return protection.Change{Before: []*swarm.ServiceSpec{current}, After: []*swarm.ServiceSpec{next}}
}

// changeOfStack describes the writing of some specs, which leaves the stack's other services as they are.
func changeOfStack(stored project.Stored, specs []swarm.ServiceSpec) protection.Change {
	var change protection.Change
	written := map[string]bool{}
	for _, spec := range specs {
		change.After = append(change.After, &spec)
		written[spec.Name] = true
	}
	for _, spec := range stored.Specs {
		change.Before = append(change.Before, &spec)
		if !written[spec.Name] {
			change.Untouched = append(change.Untouched, &spec)
		}
	}
	return change
}
