// Package cli is skein's command line: docker's verbs, embedded from docker/cli and pointed at Skein's daemon, and the root under which
// cmd/skein hangs the verbs of its own (daemon, dev, demo).
//
// Docker's verbs behave as docker's do: flags, output, exit codes. They never fall back to docker's own socket. Verbs of Skein's own do not
// touch docker's configuration and need no daemon. It decides nothing about clusters; it talks to the API. Used by cmd/skein alone.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	dockercli "github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/commands"
	cliflags "github.com/docker/cli/cli/flags"
	"github.com/docker/cli/cli/version"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/input"
	"skein/cmd/cli/output"
	"skein/cmd/cli/remote"
	"skein/cmd/cli/verbs"
	"skein/manager/api/printable"
)

// Main runs the command line of this process and returns its exit code. Extra are the verbs of the composition root; they get a context
// that ends with SIGINT or SIGTERM.
func Main(version string, extra ...*cobra.Command) int {
	if remote.IsAskpass() {
		return remote.Askpass()
	}
	ctx, stop := withSignals(context.Background())
	defer stop()
	defer remote.CloseAll()
	return Run(ctx, rootFor(os.Args[1:], version, extra), os.Args[1:], os.Stderr)
}

// rootFor leaves out all other commands if args begin with an extra one. A daemon would keep them for ever: a fifth of its heap.
func rootFor(args []string, ver string, extra []*cobra.Command) *cobra.Command {
	i := slices.IndexFunc(extra, func(c *cobra.Command) bool { return len(args) > 0 && c.Name() == args[0] })
	if i < 0 {
		return New(ver, extra...)
	}
	root, _ := newRoot(ver)
	root.AddCommand(extra[i])
	return root
}

// newRoot returns the root command with its flags, and no commands below it.
func newRoot(ver string) (*cobra.Command, *cliflags.ClientOptions) {
	// docker/cli keeps what `version` and its user agent say in variables that are meant to be set at build time.
	version.Version, version.PlatformName, version.GitCommit, version.BuildTime = ver, "Skein", "", ""
	root := &cobra.Command{
		Use:                   "skein [OPTIONS] COMMAND",
		Short:                 "Containers on many machines as on one",
		Version:               ver,
		SilenceUsage:          true,
		SilenceErrors:         true,
		TraverseChildren:      true, // flags before the verb are the root's, behind it the verb's
		DisableFlagsInUseLine: true,
		CompletionOptions:     cobra.CompletionOptions{HiddenDefaultCmd: true},
	}
	options, _ := dockercli.SetupRootCommand(root)
	wrapHelp(root)
	root.Annotations = nil // docker's pointer to its guides
	root.SetVersionTemplate("Skein version {{.Version}}\n")
	root.Flags().Lookup("context").Usage = `Context to connect with (default: that of "skein context use")`
	root.Flags().Lookup("host").Usage = "Daemon to connect to (default SKEIN_HOST, DOCKER_HOST, or " + daemon.DefaultHost + ")"
	root.Flags().BoolP("version", "v", false, "Print the version and quit")
	return root, options
}

// New returns the root command.
func New(ver string, extra ...*cobra.Command) *cobra.Command {
	root, options := newRoot(ver)
	docker, err := command.NewDockerCli() // only its streams: what reads files or connects waits for the client's first use
	if err != nil {
		panic(err) // options that cannot fail
	}
	d := daemon.New(docker, options)
	commands.AddCommands(root, docker)
	interruptDockerInput(root, docker)
	replaceBuild(root, d)
	adaptDocker(root, docker)
	markExperimental(root)
	ofDocker := commandsOf(root)
	extendServices(root, d, docker)
	extendContainers(root, d)
	extendImages(child(root, "image"), d)
	extendSwarm(child(root, "swarm"), d)
	extendVolumes(root, d)
	extendSystemPrune(child(child(root, "system"), "prune"), docker)
	own := slices.Concat(ownCommands(d), appCommands(root, d, docker), extra)
	root.AddCommand(own...)
	addFolderNames(root, d)
	completeAppNames(root, d)
	addGuards(root, d, docker)
	extendContexts(root, d, docker)
	skipMissingHelpers(root, docker)
	connectAhead(root, d)
	setHelp(root)
	// Docker's verbs expect their client to be set up. Ours ask for it when they need it.
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		d.SetScope(scopeOf(cmd))
		if needsCurrentDaemon(cmd, ofDocker) {
			d.RefuseOldDaemon()
		}
		afterRun(cmd, func(_ *cobra.Command, _ []string, err error) error { return d.Explain(err) })
		for c := cmd; c != nil; c = c.Parent() {
			if slices.Contains(own, c) {
				return nil
			}
		}
		_, err := d.Docker(cmd)
		return err
	}
	return root
}

// Run executes the root with arguments and returns the exit code, docker's where docker has one.
func Run(ctx context.Context, root *cobra.Command, args []string, stderr io.Writer) int {
	root.InitDefaultCompletionCmd() // a group too
	visit(root, explainArgumentCount)
	verbs.Guard(root)
	allowDays(root)
	root.SetArgs(args)
	root.SetIn(input.Interruptible(ctx, root.InOrStdin()))
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	if sig, ok := errors.AsType[signalError](context.Cause(ctx)); ok && errors.Is(err, context.Canceled) {
		return 128 + int(sig)
	}
	if text := err.Error(); text != "" {
		text = printable.Text(ourWords(hideQuotedValues(text)))
		fmt.Fprintln(output.Wrapped(stderr), text)
	}
	if st, ok := errors.AsType[dockercli.StatusError](err); ok && st.StatusCode != 0 {
		return st.StatusCode
	}
	return 1
}

// signalError is why the context of a signalled process ended.
type signalError syscall.Signal

func (e signalError) Error() string { return "terminated by signal: " + syscall.Signal(e).String() }

// withSignals returns a context that ends with the first SIGINT or SIGTERM; the third ends the process.
func withSignals(parent context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	ch := make(chan os.Signal, 3)
	signal.Notify(ch, syscall.SIGINT, syscall.SIGTERM)
	done := make(chan struct{})
	go func() {
		for n := 1; ; n++ {
			select {
			case <-done:
				return
			case s := <-ch:
				cancel(signalError(s.(syscall.Signal)))
				if n == 3 {
					remote.CloseAll()
					os.Exit(1)
				}
			}
		}
	}()
	return ctx, func() {
		signal.Stop(ch)
		close(done)
		cancel(nil)
	}
}
