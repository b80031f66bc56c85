package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/version"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/cmd/cli/daemon"
)

// unsupported are docker's verbs for what Skein does not do (engine plugins, checkpoints) or that live in plugins of docker's client.
var unsupported = []string{"plugin", "checkpoint", "bake"}

// adaptDocker makes docker's command tree ours: its name where docker/cli wrote "docker", without verbs that cannot work.
func adaptDocker(root *cobra.Command, docker *command.DockerCli) {
	for _, name := range unsupported {
		if c := child(root, name); c != nil {
			root.RemoveCommand(c)
		}
	}
	visit(root, func(c *cobra.Command) {
		c.Short = ourName(c.Short)
		c.Long = strings.ReplaceAll(ourName(c.Long), "\n$ docker ", "\n  skein ")
		c.Example = strings.ReplaceAll(c.Example, "docker ", "skein ")
		if al, ok := c.Annotations["aliases"]; ok {
			c.Annotations["aliases"] = strings.ReplaceAll(al, "docker ", "skein ")
		}
		sayCluster(c)
	})
	child(root, "swarm").Short = "Create, join, back up and restore a cluster"
	child(root, "stack").Short = "Stop, start and remove apps"
	for _, name := range []string{"init", "join-token"} {
		if c := child(child(root, "swarm"), name); c != nil {
			printsJoin(c, docker)
		}
	}
	if c := child(child(root, "node"), "ls"); c != nil {
		addNodeWarnings(c, docker)
	}
	warnOfPlainText(child(child(root, "swarm"), "init"), docker)
	warnAfterJoin(child(child(root, "swarm"), "join"), docker)
	nameAwaitedNodes(child(child(root, "swarm"), "ca"), docker)
	resolveImageOnUpdate(child(child(root, "service"), "update"), docker)
	if c := child(root, "version"); c != nil {
		addClientOnly(c)
	}
	if c := child(child(root, "context"), "use"); c != nil {
		c.Short, c.Long = "Choose the context of skein; that of docker stays as it is", ""
		c.RunE = func(cmd *cobra.Command, args []string) error {
			if err := daemon.UseContext(docker, args[0]); err != nil {
				return err
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), args[0])
			return err
		}
	}
}

// dockersName is docker's name as a word; Docker Hub is theirs, and a Dockerfile keeps its name.
var dockersName = regexp.MustCompile(`\bDocker\b( Hub\b)?`)

// ourName puts our name into docker's help.
func ourName(s string) string {
	return dockersName.ReplaceAllStringFunc(s, func(m string) string {
		if m == "Docker" {
			return "Skein"
		}
		return m
	})
}

var swarmWord = regexp.MustCompile(`\b[Ss]warm\b`)

// sayCluster rewrites the help of one of Docker's commands, in which a swarm is what Skein calls a cluster.
func sayCluster(c *cobra.Command) {
	c.Short = swarmWord.ReplaceAllString(c.Short, "cluster")
	c.Long = swarmWord.ReplaceAllString(c.Long, "cluster")
	c.Flags().VisitAll(func(f *pflag.Flag) {
		f.Usage = swarmWord.ReplaceAllString(f.Usage, "cluster")
	})

	// With this annotation, the parent's help would list the command under "Swarm Commands".
	delete(c.Annotations, "swarm")
}

func child(parent *cobra.Command, name string) *cobra.Command {
	if parent == nil {
		return nil
	}
	for _, c := range parent.Commands() {
		if c.Name() == name {
			return c
		}
	}
	return nil
}

func visit(c *cobra.Command, do func(*cobra.Command)) {
	do(c)
	for _, sub := range c.Commands() {
		visit(sub, do)
	}
}

// printsJoin has the command lines that a verb prints for copying name this program.
func printsJoin(c *cobra.Command, docker *command.DockerCli) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := command.WithOutputStream(rewritten(ourWords))(docker); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// rewritten is standard output with each whole write passed through a function.
type rewritten func(string) string

func (rewrite rewritten) Write(p []byte) (int, error) {
	if _, err := io.WriteString(os.Stdout, rewrite(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// addNodeWarnings has the table of nodes followed by what is wrong with those that are ready.
func addNodeWarnings(c *cobra.Command, docker *command.DockerCli) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := run(cmd, args); err != nil || cmd.Flags().Changed("quiet") || cmd.Flags().Changed("format") {
			return err
		}
		list, err := docker.Client().NodeList(cmd.Context(), client.NodeListOptions{})
		for _, n := range list.Items {
			if n.Status.State != swarm.NodeStateDown && n.Status.Message != "" {
				fmt.Fprintf(docker.Err(), "WARNING: %s: %s\n", cmp.Or(n.Description.Hostname, n.ID), n.Status.Message)
			}
		}
		return err
	}
}

// addClientOnly adds a flag for what docker's version cannot do: answer without a daemon.
func addClientOnly(c *cobra.Command) {
	only := c.Flags().Bool("client", false, "Print the version of this program only, without asking a daemon")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *only {
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "Skein version %s (%s, %s/%s)\n", version.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return err
		}
		return run(cmd, args)
	}
}
