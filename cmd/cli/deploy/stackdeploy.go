package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/stack"
	"skein/manager/api/project"
)

const (
	// maxProject is the size of the largest request that a daemon passes to the leader.
	maxProject = 3 << 20
	// maxSpecs is what a stored revision has room for beside its planned nodes. specGrowth allows for the defaults that managers add to a spec.
	maxSpecs, specGrowth = 2<<20 - 256<<10, 1 << 10
	// detachLimit bounds how long a detached stack deploy stays for services that wait for others.
	detachLimit = time.Minute
)

// ReplaceStackDeploy keeps the flags, defaults and output of Docker's stack deploy.
func ReplaceStackDeploy(c daemon.Client, cmd *cobra.Command) {
	f, r, fs := readerFlags(cmd), newRun(c, cmd).withOptionFlags(), cmd.Flags()
	fs.BoolVar(&f.Strict, "strict", false, strictUsage)
	fs.StringArrayVar(&f.RestoreSecrets, "restore-secret", nil, restoreUsage)
	fs.StringArrayVar(&f.Allow, "allow", nil, allowUsage)
	build := fs.Bool("build", false, "Build the images of all services with the key build")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f.in.Files, _ = fs.GetStringSlice("compose-file")
		f.ResolveImage, _ = fs.GetString("resolve-image")
		f.ResolveImageGiven = fs.Changed("resolve-image")
		f.RegistryAuth, _ = fs.GetBool("with-registry-auth")
		f.Prune, _ = fs.GetBool("prune")
		f.Detach, _ = fs.GetBool("detach")
		f.Quiet, _ = fs.GetBool("quiet")
		f.Name = args[0]
		if *build {
			f.Build = stack.BuildAll
		} else if fs.Changed("build") {
			f.Build = stack.BuildNone
		}
		source, err := stack.Open(f.input(cmd))
		if err != nil {
			return err
		}
		return r.stackDeploy(source, f.Options)
	}
}

func (r *run) stackDeploy(source *stack.Source, o stack.Options) error {
	ctx := r.cmd.Context()
	docker, err := r.patientDocker()
	if err != nil {
		return err
	}
	if !o.Quiet {
		r.nameContext(r.cmd.ErrOrStderr()) // Standard output stays Docker's.
	}

	r.readStackAhead(o.Name)
	if err := r.probe(o.Name); err != nil {
		return err
	}
	r.connect(&o)
	if err := source.Recall(&o); err != nil {
		return err
	}
	if err := r.confirmSecondCluster(source, o.Name); err != nil {
		return err
	}
	o.RefuseRisks = r.refuseRisks(o.Allow)
	d, err := stack.Prepare(ctx, docker, source, o)
	if err != nil {
		return err
	}
	r.printNotices(d.Notices())
	r.rememberDeploy(source, o.Name)
	p, err := d.Project(ctx)
	if err != nil {
		return err
	}
	r.unchecked = d.UncheckedImages()
	r.deployment = d
	r.review = d.Review(ctx, p, slices.Concat(o.Allow, r.allowedEarly))
	if err := r.checkFitsIfStrict(o, p); err != nil {
		return err
	}
	if err := d.UploadPacked(ctx, packedStore{r, o.Name}); err != nil {
		return err
	}
	// A stack that is sent piece by piece would silently lose Skein's own options and settings.
	needsOnlyDocker := r.options == project.Options{} && !o.Strict && !d.HasSettings()
	p.Options = r.startOptions()
	// Docker's stack deploy never waits for an earlier one, so scripts expect it to take over.
	p.Supersede = true
	p.RunJobs = true
	if needsOnlyDocker && tooLarge(p) {
		fmt.Fprintln(r.cmd.ErrOrStderr(), "warning: the stack is too large for one deploy, so it is sent piece by piece, and depends_on is ignored")
		return d.Apply(ctx)
	}
	started, err := r.apply(o.Name, p)
	if err != nil {
		return err
	}
	before := d.Before()
	for _, s := range started.Services {
		if s.Action == "" || s.Action == project.Run { // Docker names the unchanged ones too
			fmt.Fprintf(r.log(), "Updating service %s (id: %s)\n", s.Name, before[s.Name].ID)
		}
	}
	return r.followAsDocker(started, o)
}

// tooLarge reports whether managers may refuse a project for its size.
func tooLarge(p project.Project) bool {
	whole, _ := json.Marshal(p)
	specs, _ := json.Marshal(p.Services)
	return p.Objects() > project.MaxObjects || len(whole) > maxProject || len(specs)+specGrowth*len(p.Services) > maxSpecs
}

// onlyFoundBroken reports whether a deploy has written all its changes, and failed for a service that it did not change.
func onlyFoundBroken(d project.Deploy) (found bool) {
	for _, p := range d.Services {
		if p.Action != "" && p.State != project.Succeeded {
			return false
		}
		found = found || d.Cause != nil && d.Cause.Service == p.Name
	}
	return found && d.State == project.Failed
}

// hasWrittenAll reports whether a running deploy has no change left that waits for another service.
func hasWrittenAll(d project.Deploy) bool {
	unwritten := func(p project.Progress) bool { return p.State == project.Waiting && p.Action != "" }
	return d.State == project.Running && !slices.ContainsFunc(d.Services, unwritten)
}

// followAsDocker stays, even when it is to detach, until all services are written: the next line of a script may name one.
func (r *run) followAsDocker(d project.Deploy, o stack.Options) error {
	v := &view{events: r.log(), progress: r.log(), warn: r.warn}
	if o.Quiet || o.Detach {
		v.progress = io.Discard
	}
	if o.Detach {
		ctx, cancel := context.WithTimeout(r.cmd.Context(), detachLimit)
		defer cancel()
		r.cmd.SetContext(ctx)
	}
	d, err := r.follow(d, v, func(d project.Deploy) bool { return o.Detach && hasWrittenAll(d) })
	// Such a verdict takes no time. The exit code must not depend on whether it arrived before the command would have detached.
	if o.Detach && onlyFoundBroken(d) {
		r.warn([]string{"warning: " + d.Cause.Message})
		return nil
	}
	if d.State.Done() {
		return r.conclude(v.progress, d)
	}
	if err != nil {
		goesOn(r.cmd.ErrOrStderr(), d)
	}
	if r.cmd.Context().Err() == context.DeadlineExceeded {
		return nil
	}
	return err
}
