package plan

import (
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/runtime/errkind"
)

// This file says which images a stack has built, and who may promote them.

// GoodRevision is a revision that has succeeded, with the files that it was made from.
type GoodRevision struct {
	ledger.Entry
	Files project.Source
}

// FindRelease returns the newest revision up to a number that has succeeded, if the user may promote its images.
func FindRelease(tx store.ReadTx, user *api.User, stack string, upTo uint64) (GoodRevision, error) {
	found, err := lastSucceeded(tx, stack, upTo)

	// Others do not even learn whether the stack exists.
	if !user.MayDeploy(stack) && !found.isGrantedTo(user) {
		return GoodRevision{}, errkind.Denied("user %s may not take the images of stack %.200s: "+
			"that needs the role deploy:%.200s, or the grant image-ro:NAME for each image that it has built", user.Name, stack, stack)
	}
	if err != nil {
		return GoodRevision{}, err
	}
	return found, found.checkBuilds()
}

func lastSucceeded(tx store.ReadTx, stack string, upTo uint64) (GoodRevision, error) {
	entries := ledger.UnstoredUpdates(tx, stack)
	for _, rec := range ledger.History(tx, stack) {
		entries = append(entries, ledger.Entry{Record: rec})
	}
	if len(entries) == 0 {
		return GoodRevision{}, errkind.NotFound(`stack %.200q has no deploys: "skein stack ls" lists the stacks`, stack)
	}

	for _, e := range entries {
		switch {
		case e.Revision > upTo:
		case e.State == project.Succeeded:
			if e.Content.Services == nil {
				e.Content = ledger.Revisions.Get(tx, e.ID).Value
			}
			return GoodRevision{e, appvars.SourceAt(tx, stack, e.Revision)}, nil
		case e.Source == project.FromRollback: // The revision before it is the one that somebody wants to be rid of.
			return GoodRevision{}, errkind.Precondition("the rollback %s has not succeeded: wait for it, or deploy stack %s again", e.ID, stack)
		}
	}
	return GoodRevision{}, errkind.Precondition("no deploy of stack %s has succeeded: deploy it first", stack)
}

// isGrantedTo reports whether a user has a grant to read each built image. A release without any is granted to nobody.
func (r GoodRevision) isGrantedTo(user *api.User) bool {
	mayRead := func(name string) bool {
		named, err := reference.ParseNormalizedNamed(name)
		if err != nil {
			return false
		}
		repository := reference.FamiliarName(named)
		return user.Granted("image-ro", repository) || user.Granted("image", repository)
	}

	for _, build := range r.Files.Builds {
		if !slices.ContainsFunc(build.Names, mayRead) {
			return false
		}
	}
	return len(r.Files.Builds) > 0
}

// checkBuilds returns an error unless the revision has run the images that its source describes.
func (r GoodRevision) checkBuilds() error {
	if len(r.Files.Builds) == 0 {
		return errkind.Precondition(`%s has no record of built images: run "skein deploy %s" once, so that it builds them`, r.ID, r.Stack)
	}

	for _, key := range ledger.SortedKeys(r.Files.Builds) {
		spec := r.Content.Services[r.Stack+"_"+key].Spec

		// No rollback writes a job, so it may still have the image of the release that was undone.
		if spec == nil || ledger.RunsWhenWritten(spec) {
			continue
		}
		if digestOfImage(spec) != r.Files.Builds[key].Image.Digest {
			return errkind.Precondition(`in %s, service %s runs another image than its deploy has built: run "skein deploy %s" first`, r.ID, spec.Name, r.Stack)
		}
	}
	return nil
}

// Offer describes the release to a client, without any value.
func (r GoodRevision) Offer() project.Release {
	out := project.Release{Deploy: r.ID, Commit: r.Files.Commit, Images: map[string]project.BuiltImage{}, Ports: map[string]string{}}

	isBuilt := map[string]bool{} // by digest
	for key, build := range r.Files.Builds {
		out.Images[key] = build.Image
		isBuilt[build.Image.Digest] = true
		for _, arg := range build.Inputs.Args {
			for _, name := range arg.FromShell {
				out.ShellVariables = ledger.WithName(out.ShellVariables, name)
			}
		}
	}

	for _, name := range ledger.SortedKeys(r.Content.Services) {
		spec := r.Content.Services[name].Spec
		key := strings.TrimPrefix(name, r.Stack+"_")
		_, hasBuild := out.Images[key]
		if !hasBuild && slices.Contains(r.Files.Built, name) {
			out.Pulled = append(out.Pulled, key)
		}
		if isBuilt[digestOfImage(spec)] && spec.Labels[labelRoutePort] != "" {
			out.Ports[key] = spec.Labels[labelRoutePort]
		}
	}
	return out
}

const labelRoutePort = route.Label + ".port"

// ShareableValues leaves out credentials. A promotion may put these values into the environment of another stack, which must not get
// this one's database.
func (r GoodRevision) ShareableValues(tx store.ReadTx, names []string) map[string]string {
	credentials := r.credentials(tx)

	values := map[string]string{}
	for _, name := range names {
		value, isKnown := r.Files.Values[name]
		if isKnown && !credentials[value] {
			values[name] = value
		}
	}
	return values
}

// credentials returns the values that look like credentials, or belong to a variable of "skein env set". That is less than a plan hides:
// a commit or a release comes from outside the Compose files too.
func (r GoodRevision) credentials(tx store.ReadTx) map[string]bool {
	inForce := appvars.InForce(tx, r.Stack)
	stored := &redact.Values{}
	stored.AddVariables(inForce.Values())
	stored.AddVariables(appvars.Stacks.Get(tx, r.Stack).Value.Undo.Values())

	credentials := map[string]bool{}
	for name, value := range r.Files.Values {
		if redact.Field("Env."+name, value) != value {
			credentials[value] = true
		}
		if v, isKnown := inForce.Variables[name]; isKnown && (v.Value != nil || appvars.ChangedSince(r.Files, v)) {
			stored.AddVariables(map[string]string{name: value})
		}
	}
	for _, value := range stored.Confidential {
		credentials[value] = true
	}
	return credentials
}

// digestOfImage returns "" for a service whose image is not pinned.
func digestOfImage(spec *swarm.ServiceSpec) string {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return ""
	}
	_, pinned, _ := strings.Cut(spec.TaskTemplate.ContainerSpec.Image, "@")
	return pinned
}

// keepBuilds returns the builds of a new source, with the earlier record of each image that this deploy has not built. So --no-build
// and the web UI leave a stack promotable.
func keepBuilds(tx store.ReadTx, stack string, source project.Source, target ledger.Revision) map[string]project.Build {
	builds := map[string]project.Build{}
	wanted := map[string]string{} // digests by the key of the service
	for _, name := range source.Built {
		key := strings.TrimPrefix(name, stack+"_")
		if build, isBuilt := source.Builds[key]; isBuilt {
			builds[key] = build
		} else {
			wanted[key] = digestOfImage(target.Services[name].Spec)
		}
	}

	for _, number := range slices.Backward(ledger.Stacks.Get(tx, stack).Value.Revisions) {
		if len(wanted) == 0 {
			break
		}
		for key, build := range buildsOfSources.Get(tx, project.ID(stack, number)).Value.Builds {
			if pinned, isWanted := wanted[key]; isWanted && pinned == build.Image.Digest {
				builds[key] = build
				delete(wanted, key)
			}
		}
	}
	return builds
}

// PastBuilds returns project.Record.PastBuilds. A deploy that was rolled back counts, since the next one is meant to bring its fix.
// After "stack rm -v" the stack begins anew.
func PastBuilds(tx store.ReadTx, stack string) map[string][]string {
	st := ledger.Stacks.Get(tx, stack).Value

	past := map[string][]string{}
	for _, number := range st.Revisions {
		if number <= st.PurgedAt {
			continue
		}
		for key, build := range buildsOfSources.Get(tx, project.ID(stack, number)).Value.Builds {
			for _, name := range build.Names {
				past[key] = ledger.WithName(past[key], project.Repository(name))
			}
		}
	}
	return past
}

// buildsOfSources reads sources without their files.
const buildsOfSources = store.Collection[struct{ Builds map[string]project.Build }](ledger.Sources)

// WithoutInputs returns builds as clients see them.
func WithoutInputs(builds map[string]project.Build) map[string]project.Build {
	shown := map[string]project.Build{}
	for key, build := range builds {
		shown[key] = project.Build{Names: build.Names, Image: build.Image}
	}
	return shown
}
