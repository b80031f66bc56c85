package machine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/endpoint"
	"skein/runtime/shellquote"
)

// readBack waits until the cluster is as the plan promised, and prints what it has observed.
func (p *planner) readBack(ctx context.Context, pl *plan) error {
	err := await(ctx, time.Minute, func(ctx context.Context) error {
		if err := p.saveContext(ctx); err != nil {
			return err
		}
		var failures []error
		for _, check := range pl.checks {
			failures = append(failures, check())
		}
		return errors.Join(failures...)
	})
	if err != nil {
		return fmt.Errorf("the result is not as planned: %w", err)
	}
	for _, n := range p.nodes {
		if advice := unfinished(n); advice != "" {
			p.warn("%s", advice)
		}
	}
	for _, warning := range pl.warnings {
		p.warn("%s", warning)
	}
	p.print("%s", p.observation())
	return nil
}

// unfinished says what is left to do about a node, if anything.
func unfinished(n swarm.Node) string {
	name := nameOf(n)
	switch {
	case n.Spec.Labels[labelLeaving] != "":
		return fmt.Sprintf(`the removal of %s was interrupted: finish it with "skein machine rm %s"`, name, shellquote.Word(name))
	case !isReady(n) && isDrainedForReboot(n.Spec):
		return fmt.Sprintf(`%s has not come back from its reboot yet. Once it has, run "skein machine reboot %s" to end its drain`, name, shellquote.Word(name))
	case isHeldForAge(n):
		return fmt.Sprintf(`%s is too old, and gets no new tasks: run "skein upgrade --node %s"`, name, shellquote.Word(name))
	case !isReady(n):
		return fmt.Sprintf(`%s is %s. If it comes back, add it again to update its firewall; if not, run "skein machine replace %s"`, name, n.Status.State, shellquote.Word(name))
	case isDrainedForReboot(n.Spec):
		return fmt.Sprintf(`the reboot of %s was interrupted: finish it with "skein machine reboot %s"`, name, shellquote.Word(name))
	case isJoining(n) && n.Spec.Labels[labelJoining] != "":
		return fmt.Sprintf("%s gets no tasks, because it has not passed the connectivity test: add it again", name)
	}
	return ""
}

// observation is the last line of every verb. Nothing in it comes from the plan.
func (p *planner) observation() string {
	var ready, managers int
	versions := map[string]bool{}
	for _, n := range p.nodes {
		if isReady(n) {
			ready++
			versions[n.Description.Engine.EngineVersion] = true
		}
		if isManager(n) {
			managers++
		}
	}
	traffic := "partly plain text while encryption is " + p.encryption()
	switch p.encryption() {
	case encryptionOff:
		traffic = "plain text"
	case encryptionOn:
		traffic = "encrypted"
		if slices.ContainsFunc(p.network, func(row endpoint.NetStatusRow) bool { return row.PlainSite }) {
			traffic = "encrypted, except within plain sites"
		}
	}
	return fmt.Sprintf("The cluster has %d of %d machines ready and %d of %d managers reachable, on version %s. Traffic between the nodes is %s.",
		ready, len(p.nodes), p.workingManagers(), managers, strings.Join(slices.Sorted(maps.Keys(versions)), " and "), traffic)
}
