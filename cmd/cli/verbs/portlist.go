package verbs

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/manager/api/hostaddr"
)

// marked finds a port that lister has marked. Docker prints "*:" before every port, so its address comes along behind the protocol.
var marked = regexp.MustCompile(`\*(:[^\s,"@]+/(?:tcp|udp|sctp))@([0-9a-f.:\[\]]+)`)

// ShowAddresses has a command that lists services show the host addresses of their ports.
func ShowAddresses(cmd *cobra.Command, docker *command.DockerCli) {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		out, table := docker.Out(), &bytes.Buffer{}
		if err := errors.Join(command.WithAPIClient(lister{docker.Client()})(docker), command.WithOutputStream(table)(docker)); err != nil {
			return err
		}
		if err := run(cmd, args); err != nil {
			return err
		}
		_, err := out.Write(marked.ReplaceAll(table.Bytes(), []byte("$2$1")))
		return err
	}
}

// lister adds the ports with host addresses, which managers leave out of a list for Docker's table.
type lister struct{ client.APIClient }

// ServiceList implements client.APIClient.
func (c lister) ServiceList(ctx context.Context, o client.ServiceListOptions) (client.ServiceListResult, error) {
	list, err := c.APIClient.ServiceList(ctx, o)
	if err != nil || !o.Status {
		return list, err
	}
	for i := range list.Items {
		listed := &list.Items[i]
		if hostaddr.Keys(listed.Spec.Labels) == nil {
			continue
		}
		whole, err := c.ServiceInspect(ctx, listed.ID, client.ServiceInspectOptions{})
		if err != nil && !errdefs.IsNotFound(err) {
			return list, err
		}
		for n, p := range whole.Service.Endpoint.Ports {
			for _, a := range hostaddr.At(&whole.Service.Spec, n) {
				if strings.Contains(a, ":") {
					a = "[" + a + "]"
				}
				shown := p
				shown.Protocol += network.IPProtocol("@" + a)
				listed.Endpoint.Ports = append(listed.Endpoint.Ports, shown)
			}
		}
	}
	return list, nil
}
