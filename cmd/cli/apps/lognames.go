package apps

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
)

// logNames is the client for Docker's "service logs", which inspects each service, task and node that it names. It responds from lists.
// Only what those lack is inspected, such as a task that has started since.
type logNames struct {
	client.APIClient
	services []swarm.Service

	listed chan struct{} // closed when tasks and nodes are set
	tasks  []swarm.Task
	nodes  []swarm.Node
}

// listLogNames lists tasks and nodes in the background, while the logs are requested.
func listLogNames(d daemon.Client, cmd *cobra.Command, docker client.APIClient, services []swarm.Service) *logNames {
	var ids []string
	for _, s := range services {
		ids = append(ids, s.ID)
	}
	filters, _ := json.Marshal(map[string][]string{"service": ids}) // strings always encode
	tasksPath := "/tasks?filters=" + url.QueryEscape(string(filters))

	names := &logNames{APIClient: docker, services: services, listed: make(chan struct{})}
	go func() {
		defer close(names.listed)
		d.ReadAhead(cmd, daemon.Reads(tasksPath, "/nodes")...)

		// If a list fails or is refused, the inspects decide what the user sees.
		_ = d.Get(cmd, tasksPath, &names.tasks)
		_ = d.Get(cmd, "/nodes", &names.nodes)
	}()
	return names
}

func (n *logNames) ServiceInspect(ctx context.Context, id string, o client.ServiceInspectOptions) (client.ServiceInspectResult, error) {
	if i := slices.IndexFunc(n.services, func(s swarm.Service) bool { return s.ID == id }); i >= 0 {
		return client.ServiceInspectResult{Service: n.services[i]}, nil
	}
	return n.APIClient.ServiceInspect(ctx, id, o)
}

func (n *logNames) TaskInspect(ctx context.Context, id string, o client.TaskInspectOptions) (client.TaskInspectResult, error) {
	<-n.listed
	if i := slices.IndexFunc(n.tasks, func(t swarm.Task) bool { return t.ID == id }); i >= 0 {
		return client.TaskInspectResult{Task: n.tasks[i]}, nil
	}
	return n.APIClient.TaskInspect(ctx, id, o)
}

func (n *logNames) NodeInspect(ctx context.Context, id string, o client.NodeInspectOptions) (client.NodeInspectResult, error) {
	<-n.listed
	if i := slices.IndexFunc(n.nodes, func(node swarm.Node) bool { return node.ID == id }); i >= 0 {
		return client.NodeInspectResult{Node: n.nodes[i]}, nil
	}
	return n.APIClient.NodeInspect(ctx, id, o)
}
