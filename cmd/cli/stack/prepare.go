package stack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/imagecheck"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	builder "skein/runtime/build/client"
)

// Options are those of a deploy that concern the client.
type Options struct {
	Name                               string
	ResolveImage                       string // always, changed or never
	ResolveImageGiven                  bool   // on the command line, so it overrules pull_policy
	RegistryAuth, Prune, Detach, Quiet bool
	Strict                             bool // refuse what would be ignored
	Build                              BuildMode
	// IsNameImplied is set if the command line names no stack, so that Name comes from the project.
	IsNameImplied bool
	// Brief names the ignored keys that need no action in one line.
	Brief bool
	// Verbose repeats the warnings and ignored keys that the stack's last deploy has printed.
	Verbose bool
	// ComposeFirst: a new stack is never read as by docker stack deploy unasked.
	ComposeFirst bool
	// Check asks what the managers would refuse.
	Check func(project.Check) (project.Refusals, error)
	// Record returns the stack's, with its values. It may be nil.
	Record func() (*project.Record, error)
	// ImagesFrom is the stack whose images replace the builds, if any. Release returns what it offers.
	ImagesFrom string
	Release    func() (project.Release, error)
	// Allow has the names of --allow.
	Allow []string
	// RestoreSecrets is that of project.Project.
	RestoreSecrets []string
	// Preview is the one whose stack Name is, if any.
	Preview *preview.Preview
	// LookUpImage is Docker's DistributionInspect with errors that keep their reason. It may be nil.
	LookUpImage func(image, auth string) (client.DistributionInspectResult, error)
	// CompareImage is LookUpImage with imagecheck.CompareQuery. It is called concurrently, and may be nil.
	CompareImage func(image, auth string) (client.DistributionInspectResult, error)
	// LookUpAhead may fetch together what is about to be inspected. It may be nil.
	LookUpAhead func(Lookups)
	// LoaderWarnings returns the lines that the loaders have logged, when they are done. It may be nil.
	LoaderWarnings func() []string
	// NameSources prints what there is to say about the choice of files, which may be nothing. If it is nil, each fact gets a line.
	NameSources func(facts []string)
	// RefuseRisks gets the refusals that are known before the builds, and returns an error if they are certain to stop the deploy.
	// With askNow, a person who can be asked decides before the builds. It may be nil.
	RefuseRisks func(refusals []project.PlanNotice, askNow bool) error
	// PlanBeforeBuilds returns the managers' plan for a draft of the project. It may be nil.
	PlanBeforeBuilds func(project.Project, project.Review) (project.Plan, error)
	// Builder builds one image.
	Builder func(o builder.Options, progress string) error
}

func (o Options) check() error {
	if strings.Trim(o.Name, " \t\r\n\"'") == "" {
		return fmt.Errorf("invalid stack name: %q", o.Name)
	}
	if !slices.Contains([]string{"always", "changed", "never"}, o.ResolveImage) {
		return fmt.Errorf("invalid option %s for flag --resolve-image: want always, changed or never", o.ResolveImage)
	}
	return nil
}

// buildsImages is false for --no-build and for a promotion.
func (o Options) buildsImages() bool { return o.Build != BuildNone && o.ImagesFrom == "" }

// Deployment is a stack that has passed the client's check. Send its Project to the managers, or Apply it.
type Deployment struct {
	*cluster
	Options
	cli   command.Cli
	stack *Stack
	built map[string]string // by image of the files: the name that it was built under

	visibleImages []string // that the builds have named, which errors keep whole

	describedBuilds map[string]project.Build // by the key of the service, without their images
	release         project.Release          // of ImagesFrom
	checkoutCommit  string                   // see project.Review

	unchecked []imagecheck.Unchecked
	lookedUp  map[string]imageLookup // by image

	imageStorage map[string]imageStorage // by image

	otherFiles  string // see OtherFiles
	newEnvFiles project.NewEnvFiles
	supply      *project.Supply

	remarks, lastRemarks []string // see isNewRemark
}

// Prepare reads and checks a stack, lists what it ignores, and builds its images.
func Prepare(ctx context.Context, cli command.Cli, source *Source, o Options) (*Deployment, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	source.beginCommitLookup(ctx)
	c, err := inspectCluster(ctx, cli.Client(), o)
	if err != nil {
		return nil, err
	}
	if o.ComposeFirst && source.in.Reader == "" && c.readerOf(o.Name) == "" {
		source.in.Reader = readerCompose
	}
	if o.Preview != nil {
		if source.in.Reader == readerDocker {
			return nil, errors.New("--preview needs --reader compose")
		}
		source.in.Reader, source.preview = readerCompose, &previewer{Preview: *o.Preview, builds: o.Build != BuildNone}
	}
	d := &Deployment{cluster: c, Options: o, cli: cli, built: map[string]string{}}
	d.nameSources(source)
	err = d.prepare(ctx, source)
	if errors.As(err, new(refusedRisks)) { // It ends with the command that passes.
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w\nstack %s was not deployed: nothing was changed", d.confidential(source).Error(err), o.Name)
	}

	d.expect(d.imageLookups())
	d.judgeHiddenImages(ctx, &source.app)
	return d, nil
}

func (d *Deployment) prepare(ctx context.Context, source *Source) (err error) {
	if err := d.fetchRecord(ctx, source); err != nil {
		return err
	}
	if err := d.fetchRelease(source); err != nil {
		return err
	}
	source.images = d.imageFacts(ctx, &source.app)
	d.lastRemarks = source.app.deployedRemarks()
	notices := hidingWriter{d, source}
	d.stack, err = d.read(ctx, source, d.Name, notices)
	if err == nil {
		err = d.decideValues(ctx, source)
	}
	d.printLoaderWarnings(notices, err != nil)
	if err == nil {
		d.stack.findCandidates = source.candidateFinder(ctx, d.stack)
		d.stack.databaseFolders = d.stack.findDatabaseFolders()
		d.stack.dropPulledBuilds()
		err = cmp.Or(d.pullWithoutDockerfile(ctx), d.addBinds(ctx, source))
		d.chooseBuilds(ctx) // The advice about binds needs the builds that this drops.
	}
	if d.stack != nil {
		fmt.Fprint(notices, d.describeIgnored())
	}
	switch {
	case err != nil:
		return err
	case d.Strict && len(d.stack.Ignored) > 0:
		return errors.New("--strict refuses files with ignored keys")
	}
	if source.preview != nil {
		source.preview.replaceBinds(d.stack)
	}
	if err := d.stack.hashPackedBinds(ctx, source.preview); err != nil {
		return err
	}
	source.recordValues(d.stack)
	var unjudged map[string]error
	d.newEnvFiles, unjudged = source.recordInputs(ctx, d.stack, d.IsNameImplied)
	if err := d.dropUnjudgedEnvFiles(unjudged); err != nil {
		return err
	}
	source.forgetStandIns(d.stack)
	d.describeBuilds(source)
	if notes := d.stack.splitVolumes(); len(notes) > 0 {
		if nodes, _ := d.NodeList(ctx, client.NodeListOptions{}); len(nodes.Items) != 1 {
			fmt.Fprint(notices, stackfile.Format(d.shownOf(notes)))
		}
	}
	d.otherFiles = source.compareFileNames()
	d.stack.addRisk(source.overrideRisks(ctx)...)
	d.stack.addRisk(source.otherProjectRisks(d.Name)...)
	d.judgeStoredTags(source)
	d.judgeDroppedKeys(source)
	d.judgeMisreadKeys(source)
	d.judgeKeptNetworks(ctx, source)
	d.judgeFirstBuilds()
	builds := d.stack.orderBuilds()
	fmt.Fprint(notices, stackfile.Format(d.shownOf(slices.Concat(d.stack.warnings, d.stack.missingValues))))
	if d.ImagesFrom == "" {
		d.leaveOutDatabases(ctx, builds, notices)
	}
	d.addAliasNotices()
	d.recordRemarks()

	if d.ImagesFrom == "" {
		d.stack.askGitAboutBuilds(ctx, builds)
	}
	if err := d.refuseWithoutGit(ctx, source); err != nil {
		return err
	}
	d.stack.judgeEmptySubmodules()
	if err := d.refuseLocalRisks(notices); err != nil {
		return err
	}

	if d.ImagesFrom != "" {
		return d.takeImages()
	}
	if len(builds) > 0 {
		if err := d.refuseBeforeBuilds(source); err != nil {
			return err
		}
	}
	for _, b := range builds {
		if err := d.build(ctx, source, b); err != nil {
			return err
		}
	}
	return nil
}

// Before returns the stack's services as Prepare found them, by name.
func (d *Deployment) Before() map[string]swarm.Service { return d.deployed(d.Name) }

// HasSettings reports whether the files use x-skein or routes, or have files that travel, which only managers can carry out.
func (d *Deployment) HasSettings() bool {
	return len(d.stack.settings)+len(d.stack.notify)+len(d.stack.backup)+len(d.stack.binds) > 0
}
