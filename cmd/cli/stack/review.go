package stack

import (
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// This file gathers what the gate of the managers must know, and only a client sees.

// droppedKey is an ignored key without which a service sees other files, or leaks its traffic.
type droppedKey struct {
	service, key string // as in the file
	risk         project.Risk
}

// addRisk notes what the files newly put at stake.
func (s *Stack) addRisk(risks ...project.Risk) { s.risks = append(s.risks, risks...) }

// refusedRisks is an error of Options.RefuseRisks.
type refusedRisks struct{ error }

// refuseLocalRisks does the gate's part for the risks that managers do not judge, so it also stops a plan and a preview.
func (d *Deployment) refuseLocalRisks(notices io.Writer) error {
	var plan project.Plan
	for _, risk := range d.stack.localRisks {
		plan.Notices = append(plan.Notices, risk.Refusal())
	}
	if len(plan.Notices) == 0 {
		return nil
	}

	if d.RefuseRisks == nil {
		return plan.Refusal()
	}
	if err := d.RefuseRisks(plan.Notices, true); err != nil {
		return refusedRisks{err}
	}

	for _, risk := range d.stack.localRisks {
		noteAllowed(notices, risk)
	}
	return nil
}

// noteAllowed says what a plan would say of an allowed risk.
func noteAllowed(notices io.Writer, risk project.Risk) {
	fmt.Fprintln(notices, "note: allowed:", printable.Line(risk.Cause))
}

// refuseBeforeBuilds spares a deploy that the gate will refuse its builds, which take minutes and move the names of images.
func (d *Deployment) refuseBeforeBuilds(source *Source) error {
	// A plan is shown even if it is refused, and the gate passes every preview.
	if d.RefuseRisks == nil || d.Build == BuildForPlan || d.Preview != nil {
		return nil
	}

	ofEnvFiles, err := d.envFileRisks()
	if err != nil {
		return err
	}

	var refusals []project.PlanNotice
	for _, risk := range slices.Concat(d.stack.risks, ofEnvFiles) {
		refusals = append(refusals, risk.Refusal())
	}
	refusals = append(refusals, d.refusalsOfBinds()...)

	confidential := d.confidential(source)
	for i, refusal := range refusals {
		refusals[i].Text = confidential.Message(refusal.Text)
	}

	// Another stack's file suggests a forgotten name, so the builds would give this stack's image names to the other's code.
	// And a build would hide the release in the registry, also if the person then says no.
	rebuildsRelease := slices.ContainsFunc(d.stack.risks, func(r project.Risk) bool { return r.Code == project.RiskRebuiltRelease })
	askNow := len(ofEnvFiles) > 0 || rebuildsRelease
	if err := d.RefuseRisks(refusals, askNow); err != nil {
		return refusedRisks{err}
	}
	return nil
}

func (s *Stack) dropKey(serviceKey, key, effect, fix string) {
	service := s.Name + "_" + serviceKey
	cause := fmt.Sprintf("service %s %s, because %s is not supported", service, effect, key)
	risk := project.Risk{Code: project.RiskIgnoredKey, Name: service + "." + key, Cause: cause, Fix: fix}
	s.droppedKeys = append(s.droppedKeys, droppedKey{service: serviceKey, key: key, risk: risk})
}

// judgeDroppedKeys makes a risk of each key that a new service has, or that takes the place of a mount. Any other service loses nothing.
func (d *Deployment) judgeDroppedKeys(source *Source) {
	for _, dropped := range d.stack.droppedKeys {
		wanted := d.stack.Services[dropped.service]
		deployed := d.Before()[wanted.Name].Spec
		replacesMount := source.edits("services", dropped.service, dropped.key) &&
			givesUpMount(deployed.TaskTemplate.ContainerSpec, wanted.TaskTemplate.ContainerSpec)

		if d.addsService(source, dropped.service) || replacesMount {
			d.stack.addRisk(dropped.risk)
		}
	}
}

// addsService reports whether a service neither exists, nor was in the files of the stack before its removal.
func (d *Deployment) addsService(source *Source, key string) bool {
	hasIt := func(f project.SourceFile) bool {
		_, isWritten := valueAt([]byte(f.Text), []string{"services", key})
		return isWritten
	}

	deployed := source.app.deployedFrom
	wasDeployed := !deployed.Outdated && slices.ContainsFunc(deployed.Files, hasIt)
	return d.Before()[d.Name+"_"+key].ID == "" && !wasDeployed
}

// Review returns the facts for the deployment's project, with the names that the user allows.
func (d *Deployment) Review(ctx context.Context, p project.Project, allow []string) project.Review {
	review := project.Review{Allow: slices.Clone(allow), Risks: slices.Clone(d.stack.risks), ImageVolumes: map[string][]string{}}
	review.NewEnvFiles = d.newEnvFiles
	review.Supply = d.supply
	review.CheckoutCommit = d.checkoutCommit
	review.LocalFiles = d.stack.localFiles
	review.WithoutPullPolicy = d.withoutPullPolicy(p)
	review.WritesRestartAlways = d.stack.writesRestartAlways
	review.PublicOnPurpose = d.stack.publicOnPurpose
	deployed := d.Before()

	for _, b := range p.Binds {
		info, err := os.Stat(filepath.Join(d.stack.dir, b.Path))
		if err == nil && info.Mode().IsRegular() && !b.HasFiles() {
			review.SingleFiles = append(review.SingleFiles, b.Path)
		}
	}

	var changed []project.Service // whose data may end up elsewhere
	logins := map[string]string{} // by image
	for _, s := range p.Services {
		before, after := deployed[s.Spec.Name].Spec.TaskTemplate.ContainerSpec, s.Spec.TaskTemplate.ContainerSpec
		if before != nil && (before.Image != after.Image || givesUpMount(before, after) || namesOtherDirectory(before, after)) {
			changed = append(changed, s)
			logins[after.Image] = s.RegistryAuth
		}
		if before == nil && d.promotedDigest(after.Image) != "" { // DeclaredVolumes would ask for each in turn.
			logins[after.Image] = ""
		}
	}

	d.inspectVolumes(ctx, logins)
	for _, s := range changed {
		review.ImageVolumes[s.Spec.Name] = d.imageStorage[s.Spec.TaskTemplate.ContainerSpec.Image].volumes
	}
	review.ImageDirectories = d.imageDirectories(ctx, changed)
	return review
}

// givesUpMount reports whether a container has nothing any more at a path where it could keep data. before is nil for a new service.
func givesUpMount(before, after *swarm.ContainerSpec) bool {
	return slices.ContainsFunc(orZero(before).Mounts, func(was mount.Mount) bool {
		isKept := slices.ContainsFunc(after.Mounts, func(m mount.Mount) bool { return path.Clean(m.Target) == path.Clean(was.Target) })
		return !isKept && !was.ReadOnly && was.Type != mount.TypeTmpfs
	})
}
