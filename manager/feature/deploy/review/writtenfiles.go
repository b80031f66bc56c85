package review

import (
	"fmt"
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/placement"
	"skein/manager/volumes"
)

// This file judges the written files that a plan leaves behind, or does not give to new replicas. The plan shows where that may happen,
// and the nodes say whether any files are there.

// doubt is a risk that depends on the files in some data.
type doubt struct {
	data volumes.Written
	// needsProof keeps the risk if a node does not answer. Otherwise only an answer with files makes one.
	needsProof bool
	// risk gets the files to quote in its cause.
	risk project.Risk
}

// FilesQuestions returns what the nodes must be asked before Find. An ordinary deploy has none.
func (c *Change) FilesQuestions() (questions []volumes.FilesQuestion) {
	var inDoubt []volumes.Written
	for _, d := range c.doubts() {
		inDoubt = append(inDoubt, d.data)
	}
	for _, st := range c.Steps {
		if c.Intent.BringsFiles() { // No other plan meets that rule.
			inDoubt = append(inDoubt, c.splitBy(st)...)
		}
	}

	for _, data := range inDoubt {
		for _, q := range data.Questions() {
			// A refusal quotes names, and an admin may have deployed a path that this user has no grant for.
			mayLook := q.HostPath == "" || c.User.IsAdmin() || c.User.Granted("path", q.HostPath) || c.User.Granted("path-ro", q.HostPath)
			if mayLook && !slices.Contains(questions, q) {
				questions = append(questions, q)
			}
		}
	}
	return questions
}

// replacedStorageRisks finds the paths with written files that would show other files.
func (c *Change) replacedStorageRisks() (risks []project.Risk) {
	for _, d := range c.doubts() {
		if !c.confirms(d) {
			continue
		}

		if examples := c.AddedFiles.Quote(d.data); examples != "" {
			d.risk.Cause += ". It has files such as " + examples
		}
		risks = append(risks, d.risk)
	}
	return risks
}

// confirms reports whether a doubt stands after the nodes' answers.
func (c *Change) confirms(d doubt) bool {
	return c.AddedFiles.Quote(d.data) != "" || d.needsProof && !c.AddedFiles.ProveEmpty(d.data)
}

// splitFilesRisks finds the services whose first further replicas would not have the files of the one that runs.
func (c *Change) splitFilesRisks() (risks []project.Risk) {
	for _, st := range c.Steps {
		if risk, found := volumes.SplitRisk(st.Name, c.splitBy(st), c.AddedFiles); found {
			risks = append(risks, risk)
		}
	}
	return risks
}

func (c *Change) splitBy(st *ledger.Step) []volumes.Written {
	if st.Action != project.Update {
		return nil
	}
	return c.footprintOf(st.Name).SplitBy(c.Target.Services[st.Name].Spec)
}

// footprintOf leaves out the data that the file replaces on purpose, which the planner has taken out of Written.
func (c *Change) footprintOf(service string) volumes.Footprint {
	footprint := c.Footprints[service]
	footprint.Written = c.Written[service]
	return footprint
}

func (c *Change) doubts() (doubts []doubt) {
	catalog := volumes.Open(c.Cluster, placement.Fits)
	for _, loss := range c.losses(catalog) {
		doubts = append(doubts, c.doubtOf(loss))
	}
	return append(doubts, c.renamedStackDoubts(catalog)...)
}

// serviceLoss is a path at which a service would see other files.
type serviceLoss struct {
	volumes.Loss
	service string
}

func (c *Change) losses(catalog *volumes.Catalog) (losses []serviceLoss) {
	for _, st := range c.Steps {
		svc := c.Cluster.ServiceByName(st.Name) // nil if the forecast has ended before its turn
		if svc == nil || st.Action != project.Create && st.Action != project.Update {
			continue
		}

		image := volumes.NextImage{Volumes: c.Client.ImageVolumes[st.Name], Directory: c.Client.ImageDirectories[st.Name].Next}
		for _, loss := range catalog.Losses(c.footprintOf(st.Name), svc, image) {
			isNextRelease := loss.IsHostPath() && c.bindsCheckoutAt(svc.Spec, loss.Path)
			isHandedOver := loss.Kind == volumes.Unmounted && c.takesOver(loss.Written)
			if !isNextRelease && !isHandedOver {
				losses = append(losses, serviceLoss{Loss: loss, service: st.Name})
			}
		}
	}
	return losses
}

func (c *Change) doubtOf(loss serviceLoss) doubt {
	d := doubt{data: loss.Written, risk: project.Risk{
		Name:  loss.Name(),
		Cause: fmt.Sprintf("service %s may start without its data: %s is in %s, and would be in %s", loss.service, loss.Path, loss.Written, loss.Next),
	}}

	switch loss.Kind {
	case volumes.Replaced:
		d.needsProof = true
		d.risk.Fix = "Undo that change, or first restore a backup to the new place"
		if c.isRenamedVolume(loss) {
			d.risk.Fix = fmt.Sprintf(`To keep that data, declare the new volume as "{name: %s, external: true}". Or undo that change, `+
				"or first restore a backup to the new volume", loss.Name())
		}
	case volumes.Unmounted:
		d.risk.Fix = "Mount it at that path again, and check the path for a typo"
	case volumes.Covered:
		d.risk.Name = loss.service + ":" + loss.Path
		d.risk.Fix = fmt.Sprintf(`Save them with "skein cp -a %s saved", and after the deploy put them back with "skein cp -a saved/. %[1]s"`, d.risk.Name)
	}
	return d
}

// isRenamedVolume reports whether one plain volume takes the place of another. A template is none: with a fixed name, all replicas would
// get the same volume.
func (c *Change) isRenamedVolume(loss serviceLoss) bool {
	isPlain := func(m mount.Mount) bool {
		return volume.StorageOf(m).Kind == volume.StorageNamed && !volume.IsTemplate(m.Source)
	}

	for _, former := range ledger.MountsOfSpec(c.Former.Services[loss.service].Spec) {
		if !isPlain(former) || former.Source != loss.Name() {
			continue
		}
		for _, next := range ledger.MountsOfSpec(c.Target.Services[loss.service].Spec) {
			if isPlain(next) && next.Target == former.Target && next.Source != former.Source {
				return true
			}
		}
	}
	return false
}

// takesOver reports whether a service begins to write to some data at the path where another one has had it, as when a worker takes a job
// from the app. One that has had the mount all along says nothing: the app may still need it too.
func (c *Change) takesOver(data volumes.Written) bool {
	for name, svc := range c.Target.Services {
		if data.IsWrittenBy(svc.Spec) && !data.IsWrittenBy(c.Former.Services[name].Spec) {
			return true
		}
	}
	return false
}

// bindsCheckoutAt reports whether a service has the whole project at a path. Who deploys each release from a new folder means that one.
func (c *Change) bindsCheckoutAt(spec *swarm.ServiceSpec, target string) bool {
	return slices.ContainsFunc(c.Project.Binds, func(b project.Bind) bool {
		isThere := func(m mount.Mount) bool { return ledger.SourceIs(b.Source)(m) && path.Clean(m.Target) == target }
		return IsWholeProject(b) && slices.ContainsFunc(ledger.BindsOf(spec), isThere)
	})
}
