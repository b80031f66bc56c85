package deploy

import (
	"net/http"
	"net/url"
	"os"
	"slices"

	"github.com/sirupsen/logrus"
	"github.com/spf13/cobra"

	"skein/cmd/cli/stack"
	"skein/manager/api/project"
	builder "skein/runtime/build/client"
)

const strictUsage = "Refuse files with keys that would be ignored, and tasks that do not fit"

const allowUsage = "Go on although the change puts this volume, path, service, host or other object at risk"

const restoreUsage = `Overwrite this secret with the project's value, even though "secret update" has rotated it`

// files are the flags that say what is deployed.
type files struct {
	stack.Options
	in      stack.Input
	noBuild bool
	preview previewFlags

	warnings loaderWarnings
}

func readerFlags(cmd *cobra.Command) *files {
	f, fs := &files{}, cmd.Flags()
	fs.StringArrayVar(&f.in.EnvFiles, "env-file", nil, `File with variables for the Compose files (default: as at the stack's last deploy, or ".env")`)
	fs.StringArrayVar(&f.in.Profiles, "profile", nil, "Enable a profile (default: as at the stack's last deploy, without jobs and hooks)")
	fs.StringVar(&f.in.Reader, "reader", "", `Read the files as "compose" up or as "docker" stack deploy does (default: as at the stack's last deploy)`)
	return f
}

const resolveUsage = "When to look up image tags in their registries: always, changed or never " +
	"(default: as pull_policy says, or else always, except for databases with data)"

func fileFlags(cmd *cobra.Command) *files {
	f, fs := readerFlags(cmd), cmd.Flags()
	fs.StringArrayVarP(&f.in.Files, "file", "f", nil, `Compose file, or "-" for standard input (default: as at the stack's last deploy, or compose.yaml and compose.override.yaml)`)
	fs.BoolVar(&f.Strict, "strict", false, strictUsage)
	fs.StringArrayVar(&f.Allow, "allow", nil, allowUsage)
	fs.BoolVar(&f.noBuild, "no-build", false, "Do not build images")
	fs.StringVar(&f.ImagesFrom, "images-from", "", "Build nothing, and run the images that this stack's last good revision has built")
	fs.BoolVar(&f.Prune, "prune", true, "Remove the stack's services that are not in the files")
	fs.BoolVar(&f.RegistryAuth, "with-registry-auth", false, "Send your logins to registries to the nodes")
	fs.StringVar(&f.ResolveImage, "resolve-image", "always", resolveUsage)
	fs.Lookup("resolve-image").DefValue = "" // Help must not show "always", because typing that also updates databases.
	fs.StringArrayVar(&f.RestoreSecrets, "restore-secret", nil, restoreUsage)
	f.preview.add(fs)
	return f
}

func (f *files) input(cmd *cobra.Command) stack.Input {
	logrus.SetFormatter(&f.warnings)
	f.in.Stdin, f.in.Env = cmd.InOrStdin(), os.Environ()
	return f.in
}

// open sets Name. With a name and without -f it reads no files yet, since the stack may remember other ones than the defaults.
func (f *files) open(cmd *cobra.Command, args []string) (source *stack.Source, err error) {
	if len(args) > 0 && len(f.in.Files) == 0 {
		source = stack.Later(f.input(cmd))
	} else {
		source, err = stack.Find(f.input(cmd))
	}

	if len(args) > 0 {
		f.Name = args[0]
	} else if err == nil {
		f.IsNameImplied = true
		f.Name, err = source.Name(cmd.Context())
	}
	if err == nil {
		f.Name, err = f.preview.stackOf(cmd.Flags(), f.Name)
	}
	return source, err
}

// openToDeploy is open, and makes the preview that the flags name.
func (f *files) openToDeploy(r *run, args []string) (*stack.Source, error) {
	r.readsFiles = true
	f.warnings.hold()

	source, err := f.open(r.cmd, args)
	if err == nil {
		err = f.checkImagesFrom(r.cmd.Flags())
	}
	if err == nil {
		f.Preview, err = f.preview.open(r, f.Name)
	}
	if err == nil && f.Preview == nil {
		r.started = func() { r.rememberDeploy(source, f.Name) }
	}
	return source, err
}

// project checks the files and builds their images.
func (f *files) project(r *run, source *stack.Source, mode stack.BuildMode) (p project.Project, err error) {
	docker, err := r.patientDocker()
	if err != nil {
		return p, err
	}
	r.readStackAhead(f.Name)
	if err := r.probe(f.Name); err != nil {
		return p, err
	}
	r.connect(&f.Options)
	if err := source.Recall(&f.Options); err != nil {
		return p, err
	}
	if mode != stack.BuildForPlan && f.Preview == nil {
		if err := r.confirmSecondCluster(source, f.Name); err != nil {
			return p, err
		}
	}
	ofName, err := r.nameRisks(f.Name, source)
	if err != nil {
		return p, err
	}
	if f.Build = mode; f.noBuild {
		f.Build = stack.BuildNone
	}
	f.Quiet = r.quiet
	f.ComposeFirst = true
	f.Brief = !r.verbose
	f.Verbose = r.verbose
	f.ResolveImageGiven = r.cmd.Flags().Changed("resolve-image")
	f.RefuseRisks = r.refuseRisks(f.Allow, ofName...)
	f.LoaderWarnings = f.warnings.release
	f.NameSources = r.nameSources
	d, err := stack.Prepare(r.cmd.Context(), docker, source, f.Options)
	if err != nil {
		return p, err
	}
	r.noticesOfFiles = d.Notices()
	r.otherFiles = d.OtherFiles()
	p, err = d.Project(r.cmd.Context())
	if err != nil {
		return p, err
	}
	r.unchecked = d.UncheckedImages()
	r.deployment = d
	r.review = d.Review(r.cmd.Context(), p, slices.Concat(f.Allow, r.allowedEarly))
	r.review.Risks = append(r.review.Risks, ofName...)

	if mode != stack.BuildForPlan {
		if err := d.UploadPacked(r.cmd.Context(), packedStore{r, f.Name}); err != nil {
			return p, err
		}
	}
	return p, f.preview.seed(r, f.Preview, source)
}

// build is stack.Options.Builder.
func (r *run) build(o builder.Options, progress string) error {
	if err := r.CheckContext(r.cmd, true); err != nil {
		return err
	}

	if r.credentials {
		o.Hider = nil
	}
	_, err := builder.Build(r.cmd.Context(), r.Hijacker(r.cmd), o, os.Stderr, progress)
	return err
}

// probe is a deploy's first request. Unlike those of Docker's client, its error keeps the reason why the managers cannot be reached.
func (r *run) probe(stack string) error {
	return r.read(http.MethodGet, deploysPath+"?stack="+url.QueryEscape(stack), nil, nil)
}
