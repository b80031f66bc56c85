package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/manager/api/carotation"
	"skein/manager/api/checkup"
	"skein/manager/api/printable"
)

const (
	// rotationPatience is how long a CA rotation may make no progress before the running nodes that it waits for are named.
	rotationPatience = 10 * time.Second
	// maxRotationWarnings bounds the output while the nodes of a large cluster go down one by one.
	maxRotationWarnings = 10
	// rotationProgressLines is the height of Docker's progress display.
	rotationProgressLines = 3
)

// nameAwaitedNodes has "swarm ca --rotate" name the nodes that hold the rotation up. Docker's progress bars only count them.
func nameAwaitedNodes(swarmCA *cobra.Command, docker *command.DockerCli) {
	run := swarmCA.RunE
	swarmCA.RunE = func(cmd *cobra.Command, args []string) error {
		if rotate, _ := cmd.Flags().GetBool("rotate"); !rotate {
			return run(cmd, args)
		}
		detach, _ := cmd.Flags().GetBool("detach")
		quiet, _ := cmd.Flags().GetBool("quiet")

		showsBars := !detach && !quiet && docker.Out().IsTerminal()
		watcher := &rotationWatcher{APIClient: docker.Client(), stderr: cmd.ErrOrStderr(), belowBars: showsBars && docker.Err().IsTerminal()}
		if err := command.WithAPIClient(watcher)(docker); err != nil {
			return err
		}
		if err := run(cmd, args); err != nil || !detach {
			return err
		}

		if err := watcher.pollOnce(cmd.Context()); err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "WARNING: cannot tell which nodes the CA rotation waits for: %v. See \"skein doctor\".\n", err)
		}
		return nil
	}
}

// rotationWatcher sees the responses that Docker's command polls for. So it needs no requests of its own, and writes between two redraws.
type rotationWatcher struct {
	client.APIClient
	stderr    io.Writer
	belowBars bool

	cluster      swarm.ClusterInfo
	awaitedCount int
	lastProgress time.Time
	namedAsDown  map[string]bool // by node ID; false for a node that was named while it ran
	warnings     int
}

// SwarmInspect remembers the cluster for the list of nodes that follows.
func (w *rotationWatcher) SwarmInspect(ctx context.Context, options client.SwarmInspectOptions) (client.SwarmInspectResult, error) {
	result, err := w.APIClient.SwarmInspect(ctx, options)
	w.cluster = result.Swarm.ClusterInfo
	return result, err
}

// NodeList warns of the listed nodes that hold the rotation up.
func (w *rotationWatcher) NodeList(ctx context.Context, options client.NodeListOptions) (client.NodeListResult, error) {
	result, err := w.APIClient.NodeList(ctx, options)
	if err == nil {
		w.observe(carotation.Awaited(w.cluster, result.Items), time.Now())
	}
	return result, err
}

func (w *rotationWatcher) pollOnce(ctx context.Context) error {
	if _, err := w.SwarmInspect(ctx, client.SwarmInspectOptions{}); err != nil {
		return err
	}
	_, err := w.NodeList(ctx, client.NodeListOptions{})
	return err
}

// observe names nodes that are down at once, and the others when the rotation has stalled.
func (w *rotationWatcher) observe(awaited []swarm.Node, now time.Time) {
	if w.namedAsDown == nil {
		w.namedAsDown = map[string]bool{}
	}
	if len(awaited) != w.awaitedCount {
		w.awaitedCount = len(awaited)
		w.lastProgress = now
	}
	isStalled := now.Sub(w.lastProgress) >= rotationPatience

	var down, slow []swarm.Node
	for _, node := range awaited {
		wasDown, wasNamed := w.namedAsDown[node.ID]
		switch {
		case carotation.IsDown(node) && !wasDown:
			down = append(down, node)
			w.namedAsDown[node.ID] = true
		case isStalled && !wasNamed:
			slow = append(slow, node)
			w.namedAsDown[node.ID] = false
		}
	}

	w.warn(down, carotation.DownAdvice)
	w.warn(slow, carotation.SlowAdvice)
}

func (w *rotationWatcher) warn(nodes []swarm.Node, advice string) {
	if len(nodes) == 0 || w.warnings == maxRotationWarnings {
		return
	}
	w.warnings++

	text := "WARNING: the old root certificate stays trusted while the CA rotation waits for these nodes:\n"
	for _, name := range checkup.Few(carotation.Names(nodes)) {
		text += "  " + printable.Line(name) + "\n"
	}
	text += advice + "\n"
	if w.warnings == maxRotationWarnings {
		text += "For further nodes, see \"skein doctor\".\n"
	}

	// Docker redraws the lines above the cursor, which would erase the warning.
	if w.belowBars {
		text += strings.Repeat("\n", rotationProgressLines)
	}
	fmt.Fprint(w.stderr, text)
}
