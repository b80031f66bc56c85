package cli

import (
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/sirupsen/logrus"
	"github.com/spf13/cobra"

	"skein/cmd/cli/stack"
	"skein/manager/api"
)

// replaceStack keeps the flags of Docker's stack deploy and stack config, and has package stack do their work.
func replaceStack(a *app, root *cobra.Command) {
	var in stack.Input
	for name, run := range map[string]func(*app, *cobra.Command, []string, *stack.Source) error{"deploy": deployStack, "config": printStack} {
		c := child(child(root, "stack"), name)
		c.Flags().StringArrayVar(&in.EnvFiles, "env-file", nil, `File with variables for the Compose files (default ".env" beside the first)`)
		c.Flags().StringArrayVar(&in.Profiles, "profile", nil, "Enable a profile")
		c.Flags().StringVar(&in.Reader, "reader", "", `Read the files as "compose" up or as "docker" stack deploy does (default: as at the stack's last deploy)`)
		c.RunE = func(cmd *cobra.Command, args []string) error {
			logrus.SetFormatter(loaderWarnings{})
			in.Files, _ = cmd.Flags().GetStringSlice("compose-file")
			in.Stdin, in.Env = a.docker.In(), os.Environ()
			source, err := stack.Open(in)
			if err != nil {
				return err
			}
			return run(a, cmd, args, source)
		}
	}
}

func deployStack(a *app, cmd *cobra.Command, args []string, source *stack.Source) error {
	f, o := cmd.Flags(), stack.Options{Name: args[0]}
	o.ResolveImage, _ = f.GetString("resolve-image")
	o.RegistryAuth, _ = f.GetBool("with-registry-auth")
	o.Prune, _ = f.GetBool("prune")
	o.Detach, _ = f.GetBool("detach")
	o.Quiet, _ = f.GetBool("quiet")
	var st upgradeStatus
	err := a.ask(cmd, http.MethodGet, "/skein/upgrade", nil, &st)
	o.RunFlags = st.Level >= api.LevelTasks || errdefs.IsPermissionDenied(err) // a cluster with users has the level
	return stack.Deploy(cmd.Context(), a.docker, source, o)
}

func printStack(a *app, cmd *cobra.Command, _ []string, source *stack.Source) error {
	raw, _ := cmd.Flags().GetBool("skip-interpolation")
	text, err := source.Config(cmd.Context(), raw)
	if err == nil {
		_, err = a.docker.Out().Write(text)
	}
	return err
}

// loaderWarnings prints what the loaders log as plain lines, each once.
type loaderWarnings map[string]bool

func (seen loaderWarnings) Format(e *logrus.Entry) ([]byte, error) {
	if seen[e.Message] || strings.Contains(e.Message, "`version` is obsolete") { // docker stack deploy still reads it
		return nil, nil
	}
	seen[e.Message] = true
	return fmt.Appendln(nil, "warning:", e.Message), nil
}
