// This file chooses the restart policy of a service whose file names none. The default is to restart it whenever it exits. That would
// fail the deploy of a service which docker compose runs once.

package plan

import (
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/memberset"
	"skein/manager/api/project"
	"skein/manager/api/specdefault"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// labelChosenRestart marks a service whose policy on-failure is the planner's choice. The policy alone does not say so: whoever deletes
// "restart: on-failure" from a file expects the default.
const labelChosenRestart = "io.skein.stack.chosen-restart"

// shellImages start a shell, which ends at once without input.
var shellImages = []string{"busybox", "alpine", "debian", "ubuntu"}

// letEnd gives a service without a restart policy one under which it may end, if it seems meant to. have is nil for a new service.
func (p *planner) letEnd(spec *swarm.ServiceSpec, have *store.Service) {
	if spec.TaskTemplate.RestartPolicy != nil || !project.ReadAsCompose(spec.Labels) {
		return
	}

	condition := p.conditionToEnd(spec, have)
	if condition == "" {
		return
	}

	spec.TaskTemplate.RestartPolicy = &swarm.RestartPolicy{Condition: condition}
	if condition == swarm.RestartPolicyConditionOnFailure {
		spec.Labels[labelChosenRestart] = string(condition)
	}
}

// conditionToEnd returns the restart condition for letEnd, or "" if the default applies.
func (p *planner) conditionToEnd(spec *swarm.ServiceSpec, have *store.Service) swarm.RestartPolicyCondition {
	var deployed swarm.RestartPolicyCondition
	if have != nil {
		deployed = specdefault.RestartPolicyOf(have.Spec).Condition
	}

	if isDataOnly(spec) && (have == nil || deployed == swarm.RestartPolicyConditionNone) {
		return swarm.RestartPolicyConditionNone
	}
	if !p.Intent.BringsFiles() || !mayBeSetupStep(spec) {
		return ""
	}

	// The choice outlasts its reason. The next deploy may come from an older client, or have lost its last "restart: always".
	wasChosen := have != nil && have.Spec.Labels[labelChosenRestart] != ""

	// An author who writes "restart: always" for some services has left it out of this one on purpose. But a service that is deployed
	// with restarts may rely on them, and an unchanged file must not replace its tasks.
	isLeftOut := p.Client.WritesRestartAlways && !p.Intent.FollowsDocker() && deployed != swarm.RestartPolicyConditionAny

	if wasChosen || isLeftOut {
		return swarm.RestartPolicyConditionOnFailure
	}
	return ""
}

// isDataOnly reports whether a service is a data-only container: one that docker compose starts once, just to have its mounts made.
func isDataOnly(spec *swarm.ServiceSpec) bool {
	c := spec.TaskTemplate.ContainerSpec
	image, _, _ := strings.Cut(strings.ReplaceAll(c.Image, "@", ":"), ":")
	hasWork := len(c.Command)+len(c.Args) > 0 || c.TTY || c.OpenStdin
	return len(c.Mounts) > 0 && !hasWork && slices.Contains(shellImages, image)
}

// mayBeSetupStep is false for a job, which ends anyway, and for a service whose spec shows that it must keep running.
func mayBeSetupStep(spec *swarm.ServiceSpec) bool {
	return !store.IsJob(spec) && !servicestatus.DeclaresServer(spec) && spec.Labels[memberset.Label] == ""
}

// noteChosenRestart names a service that letEnd has given on-failure. It may be a queue worker that exits with 0 to be restarted.
func (p *planner) noteChosenRestart(spec *swarm.ServiceSpec) {
	if p.Intent.BringsFiles() && spec.Labels[labelChosenRestart] != "" {
		p.NoticeAbout(project.Informs, spec.Name, `not restarted after an exit with 0, as in Compose. To keep a service running, give it "restart: always"`)
	}
}
