package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
)

// dockerFinders returns the finders of Docker's objects, by the name of their group of commands. Volumes have no ids.
func dockerFinders() map[string]finder {
	return map[string]finder{
		"service": func(cmd *cobra.Command, api client.APIClient, ref string) (string, string, error) {
			r, err := api.ServiceInspect(cmd.Context(), ref, client.ServiceInspectOptions{})
			return r.Service.ID, r.Service.Spec.Name, err
		},
		"secret": func(cmd *cobra.Command, api client.APIClient, ref string) (string, string, error) {
			r, err := api.SecretInspect(cmd.Context(), ref, client.SecretInspectOptions{})
			return r.Secret.ID, r.Secret.Spec.Name, err
		},
		"config": func(cmd *cobra.Command, api client.APIClient, ref string) (string, string, error) {
			r, err := api.ConfigInspect(cmd.Context(), ref, client.ConfigInspectOptions{})
			return r.Config.ID, r.Config.Spec.Name, err
		},
		"network": func(cmd *cobra.Command, api client.APIClient, ref string) (string, string, error) {
			r, err := api.NetworkInspect(cmd.Context(), ref, client.NetworkInspectOptions{})
			return r.Network.ID, r.Network.Name, err
		},
		"node": func(cmd *cobra.Command, api client.APIClient, ref string) (string, string, error) {
			r, err := api.NodeInspect(cmd.Context(), ref, client.NodeInspectOptions{})
			return r.Node.ID, cmp.Or(r.Node.Description.Hostname, r.Node.Spec.Name), err
		},
		"container": func(cmd *cobra.Command, api client.APIClient, ref string) (string, string, error) {
			r, err := api.ContainerInspect(cmd.Context(), ref, client.ContainerInspectOptions{})
			return r.Container.ID, strings.TrimPrefix(r.Container.Name, "/"), err
		},
		"image": func(cmd *cobra.Command, api client.APIClient, ref string) (string, string, error) {
			r, err := api.ImageInspect(cmd.Context(), ref)
			if slices.Contains(r.RepoTags, ref+":latest") {
				return r.ID, ref, err
			}
			return strings.TrimPrefix(r.ID, "sha256:"), strings.Join(r.RepoTags, ", "), err
		},
	}
}

// tokenFinder finds those that a path lists. Their description stands for a name.
func tokenFinder(d daemon.Client, path string) finder {
	return func(cmd *cobra.Command, _ client.APIClient, ref string) (string, string, error) {
		type token struct{ ID, Description string }
		var list []token
		err := d.Get(cmd, path, &list)
		list = slices.DeleteFunc(list, func(t token) bool { return !strings.HasPrefix(t.ID, ref) })
		if err != nil || len(list) != 1 {
			return "", "", cmp.Or(err, error(errdefs.ErrNotFound))
		}
		if list[0].ID == ref {
			return ref, ref, nil
		}
		return list[0].ID, list[0].Description, nil
	}
}
