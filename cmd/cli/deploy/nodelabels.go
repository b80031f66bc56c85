package deploy

import (
	"maps"
	"net/http"
	"net/url"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/opts"
	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/manager/api/endpoint"
	"skein/manager/api/project"
)

// listFlag returns the values of a repeatable flag of Docker's.
func listFlag(cmd *cobra.Command, name string) []string {
	return cmd.Flags().Lookup(name).Value.(*opts.ListOpts).GetSlice()
}

// announceLabels warns of the services that a change of a node's labels takes down. It never holds the change back.
func (r *run) announceLabels(nodeRef string, added, removed []string) {
	if len(added) == 0 && len(removed) == 0 {
		return
	}
	var node swarm.Node
	if err := r.Get(r.cmd, "/nodes/"+url.PathEscape(nodeRef), &node); err != nil {
		return // The update begins with the same request, and reports its error.
	}

	labels := map[string]string{}
	maps.Copy(labels, node.Spec.Labels)
	maps.Copy(labels, opts.ConvertKVStringsToMap(added))
	for _, key := range removed {
		if _, exists := labels[key]; !exists {
			return // The update refuses that.
		}
		delete(labels, key)
	}
	if maps.Equal(labels, node.Spec.Labels) {
		return
	}

	warnings, err := r.labelWarnings(node.ID, labels)
	if err != nil && !errdefs.IsPermissionDenied(err) {
		warnings = append(warnings, "warning: cannot tell which services the new labels will stop: "+err.Error())
	}
	r.warn(warnings)
}

func (r *run) labelWarnings(nodeID string, labels map[string]string) ([]string, error) {
	var plan project.Plan
	path := (*endpoint.Row)(endpoint.PlanNodeLabels).PathOf(nodeID)
	if err := r.Repeatable().Ask(r.cmd, http.MethodPost, path, project.NodeLabels{Labels: labels}, &plan); err != nil {
		return nil, err
	}
	return r.lastReplicaWarnings(plan, nodeID)
}
