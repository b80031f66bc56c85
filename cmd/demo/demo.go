// Package demo shows Skein at work on one machine: a cluster of namespaces, a web app from a registry, scaling, a rolling update under
// load, a node's death. It checks each step, and leaves nothing behind.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/output"
	"skein/cmd/demo/web"
	"skein/cmd/dev"
	"skein/runtime/shellquote"
)

const (
	serviceName   = "web"
	publishedPort = 8080
	stepWait      = 60 * time.Second
)

// Command is `skein demo`.
func Command() *cobra.Command {
	var keep bool
	s := &show{}
	cmd := &cobra.Command{
		Use: "demo", Short: "Show a three-node cluster serving, scaling and rolling a web app", Args: cobra.NoArgs,
		Long: `Start a three-node cluster on this machine, deploy a small web app made for the occasion from a registry, scale it from 3 to 10, roll it
to version 2 under load, and kill a node. Each step is checked. Needs root. Everything is removed at the end.`,
		SilenceUsage: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
			defer stop()
			if !cmd.Flags().Changed("name") {
				var err error
				if s.name, err = dev.FreeName(s.name); err != nil {
					return err
				}
			}
			s.out = cmd.OutOrStdout()
			return s.run(ctx, keep)
		},
	}
	cmd.Flags().BoolVar(&keep, "keep", false, "leave the cluster up at the end")
	cmd.Flags().StringVar(&s.name, "name", "demo", "name of the cluster")

	// These are for test/demo, whose virtual machine may be emulated.
	cmd.Flags().StringVar(&s.app, "app", "", "static build of the web app, for smaller images")
	cmd.Flags().DurationVar(&s.stepTimeout, "step-timeout", stepWait, "time after which a step fails")
	cmd.Flag("app").Hidden = true
	cmd.Flag("step-timeout").Hidden = true

	cmd.AddCommand(webCommand())
	return cmd
}

const webCommandName = "web"

// webCommand is the demo's web app: its containers run skein's own binary, so that the demo needs nothing but it.
func webCommand() *cobra.Command {
	return &cobra.Command{
		Use: webCommandName, Short: "Serve the demo's web app on port 8080 (or PORT)", Args: cobra.NoArgs, Hidden: true, SilenceUsage: true,
		RunE: func(*cobra.Command, []string) error {
			code, err := web.Run("v1")
			if err != nil {
				return err
			}
			os.Exit(code)
			return nil
		},
	}
}

// show is one run of the demo.
type show struct {
	out     io.Writer
	name    string
	cluster *dev.Cluster
	api     *client.Client // of the first node, which is never killed
	images  *images

	app         string // see readWebApp
	stepTimeout time.Duration
	logsNote    string // says where the logs of a failed demo are
}

func (s *show) run(ctx context.Context, keep bool) error {
	err := s.play(ctx)
	if s.cluster == nil {
		// Up has removed what it made. A cluster that had this name before is not ours to remove.
		return s.failure()
	}

	interrupted := ctx.Err() != nil
	if err != nil && !interrupted {
		s.showTaskError(ctx)
		s.keepLogs(s.cluster)
	}

	if s.api != nil {
		s.api.Close()
	}
	if s.images != nil {
		s.images.close()
	}
	if keep && err == nil {
		s.hints()
		return nil
	}

	removalErr := s.do("remove everything", func() (string, error) {
		derr := dev.Down(s.name)
		if derr == nil {
			if left := dev.Leftovers(s.name); len(left) > 0 {
				derr = fmt.Errorf("left behind: %v", left)
			}
		}
		return "no process, namespace, link, mount or cgroup left", derr
	})
	if err != nil || removalErr != nil {
		return s.failure()
	}
	return nil
}

// play runs the steps in order and stops at the first that fails.
func (s *show) play(ctx context.Context) error {
	for _, st := range []struct {
		name string
		do   func(context.Context) (string, error)
	}{
		{"start a cluster of three managers", s.up},
		{"make the web app's images, serve them", s.prepare},
		{"deploy 3 replicas with a published port", s.deploy},
		{"every node answers for all replicas", s.everybodyAnswers},
		{"scale 3 → 10", s.scale},
		{"roll to version 2 under load", s.roll},
		{"kill a node: its tasks run elsewhere", s.killNode},
		{"every living node answers for all replicas", s.everybodyAnswers},
	} {
		if err := s.do(st.name, func() (string, error) {
			limited, cancel := context.WithTimeout(ctx, s.stepTimeout)
			defer cancel()

			note, err := st.do(limited)
			if ctx.Err() != nil {
				return "", errors.New("interrupted")
			}
			return note, err
		}); err != nil {
			return err
		}
	}
	return nil
}

// do announces a step, runs it, and prints how it went.
func (s *show) do(name string, f func() (string, error)) error {
	s.say("▸ %s …", name)

	begun := time.Now()
	note, err := f()
	if err != nil {
		s.say("  ✗ %v", err)
		return err
	}

	s.say("  ✓ %.1f s  %s", time.Since(begun).Seconds(), note)
	return nil
}

// say prints a line, wrapped for the terminal.
func (s *show) say(format string, args ...any) {
	fmt.Fprintf(output.Wrapped(s.out), format+"\n", args...)
}

func (s *show) hints() {
	n := s.cluster.Nodes[0]
	fmt.Fprintf(s.out, "\nThe cluster stays up. Try:\n")
	for _, l := range []string{
		"export DOCKER_HOST=" + shellquote.Word("unix://"+n.Socket),
		"docker node ls",
		"docker service ps " + serviceName,
		"docker service scale " + serviceName + "=5",
		"docker service logs " + serviceName,
		fmt.Sprintf("curl http://%s:%d/", n.Address, publishedPort),
		"docker service rollback " + serviceName,
	} {
		fmt.Fprintf(s.out, "  %s\n", l)
	}
	fmt.Fprintf(s.out, "The demo's registry is gone, both images are on every node.\nRemove the cluster with:\n  skein dev down --name %s\n", s.name)
}
