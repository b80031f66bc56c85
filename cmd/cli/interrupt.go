package cli

import (
	"fmt"
	"io"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/spf13/cobra"

	"skein/cmd/cli/input"
)

// inputVerbs are Docker's verbs that read a file or a password from standard input. The verbs that attach to a container are not among
// them: those pass Ctrl-C on, and the container may go on reading.
var inputVerbs = []string{
	"config create", "context import", "image import", "image load", "import", "load", "login", "secret create", "stack config", "stack deploy",
}

// interruptDockerInput makes Docker's verbs end at the first signal while they wait for standard input. Run does that for Skein's verbs.
func interruptDockerInput(root *cobra.Command, docker *command.DockerCli) {
	for _, verb := range inputVerbs {
		useInterruptibleInput(descendant(root, verb), docker)
	}

	// These verbs read the file descriptor itself, so the whole verb is left behind. They have only the terminal to clean up.
	interruptCopy(descendant(root, "cp"), docker)
	interruptCopy(descendant(root, "container cp"), docker)
	interruptUnlock(descendant(root, "swarm unlock"))
}

func useInterruptibleInput(verb *cobra.Command, docker *command.DockerCli) {
	run := verb.RunE
	verb.RunE = func(cmd *cobra.Command, args []string) error {
		// The prompts of login need the real terminal to hide the password, and end at a signal by themselves.
		mayPrompt := cmd.Name() == "login" && docker.In().IsTerminal()
		if mayPrompt && cmd.Flag("password-stdin").Value.String() != "true" {
			return run(cmd, args)
		}

		in := streams.NewIn(io.NopCloser(cmd.InOrStdin()))
		in.SetIsTerminal(docker.In().IsTerminal())
		docker.SetIn(in)

		err := run(cmd, args)
		if err != nil && cmd.Context().Err() != nil {
			return cmd.Context().Err() // Some verbs drop the cause, or blame the connection.
		}
		return err
	}
}

func interruptCopy(verb *cobra.Command, docker *command.DockerCli) {
	const showCursor = "\x1b[?25h"
	run := verb.RunE
	verb.RunE = func(cmd *cobra.Command, args []string) error {
		if args[0] != "-" {
			return run(cmd, args)
		}

		_, err := input.Await(cmd.Context(), func() (any, error) { return nil, run(cmd, args) })
		if cmd.Context().Err() != nil && docker.Err().IsTerminal() {
			fmt.Fprintln(docker.Err(), showCursor) // The progress line hides it.
		}
		return err
	}
}

func interruptUnlock(verb *cobra.Command) {
	run := verb.RunE
	verb.RunE = func(cmd *cobra.Command, args []string) error {
		_, err := input.AwaitPrompt(cmd.Context(), func() (any, error) { return nil, run(cmd, args) })
		return err
	}
}
