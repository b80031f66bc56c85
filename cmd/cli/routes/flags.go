package routes

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
	"skein/manager/api/route"
	"skein/manager/api/setting"
)

// AddFlags gives "service create" and "service update" --route and --route-header, and the latter --route-rm.
func AddFlags(d daemon.Client, create, update *cobra.Command, docker *command.DockerCli) {
	const form = ": HOST[:CONTAINER_PORT][/PATH][,OPTION=VALUE...]"
	var e edits
	create.Flags().StringArrayVar(&e.set, "route", nil, "Serve by HTTP and HTTPS on every node"+form)
	update.Flags().StringArrayVar(&e.set, "route", nil, "Add a route or change its options"+form)
	update.Flags().StringArrayVar(&e.remove, "route-rm", nil, "Remove a route: HOST[/PATH]")
	for _, c := range []*cobra.Command{create, update} {
		c.Flags().StringArrayVar(&e.headers, "route-header", nil, `Set a response header on the routes given with --route, or else on all: "NAME: VALUE"; "NAME:" removes it`)

		run := c.RunE
		c.RunE = func(cmd *cobra.Command, args []string) error {
			if len(e.set)+len(e.remove)+len(e.headers) > 0 {
				if err := command.WithAPIClient(editingClient{docker.Client(), e, d, cmd})(docker); err != nil {
					return err
				}
			}
			return run(cmd, args)
		}
	}
}

// editingClient changes the labels of the spec that Docker's command sends.
type editingClient struct {
	client.APIClient
	edits edits

	daemon daemon.Client
	cmd    *cobra.Command
}

// ServiceCreate implements client.APIClient.
func (c editingClient) ServiceCreate(ctx context.Context, o client.ServiceCreateOptions) (r client.ServiceCreateResult, err error) {
	if o.Spec.Labels, err = c.edits.apply(o.Spec.Labels); err != nil {
		return r, err
	}
	return c.APIClient.ServiceCreate(ctx, o)
}

// ServiceUpdate implements client.APIClient.
func (c editingClient) ServiceUpdate(ctx context.Context, id string, o client.ServiceUpdateOptions) (r client.ServiceUpdateResult, err error) {
	c.edits.revisions = func() ([]endpoint.Revision, error) { return listRevisions(c.daemon, c.cmd, id) }
	if o.Spec.Labels, err = c.edits.apply(o.Spec.Labels); err != nil {
		return r, err
	}
	return c.APIClient.ServiceUpdate(ctx, id, o)
}

// edits are the values of the flags.
type edits struct {
	set, remove, headers []string

	// revisions returns those of the service, the newest first. It is nil for a new service.
	revisions func() ([]endpoint.Revision, error)
}

func (e edits) apply(old map[string]string) (map[string]string, error) {
	if _, err := route.ParseLenient(old); err != nil {
		return nil, err
	}
	l := route.Number(old)
	for _, address := range e.remove {
		if err := remove(l, address); err != nil {
			return nil, fmt.Errorf("--route-rm %q: %w", address, err)
		}
	}
	for _, flag := range e.set {
		if err := e.setRoute(l, flag); err != nil {
			return nil, fmt.Errorf("--route %.200q: %w", withoutPassword(flag), err)
		}
	}
	for _, header := range e.headers {
		if err := setHeader(l, header, e.set); err != nil {
			return nil, fmt.Errorf("--route-header %.100q: %w", header, err)
		}
	}
	return l, nil
}

func remove(l route.Numbered, address string) error {
	r, _, err := parseFlag(address)
	if err != nil {
		return err
	}
	n := l.Find(r)
	if n < 0 {
		return errors.New("the service has no such route: see \"skein route ls\"")
	}
	l.Remove(n)
	return nil
}

// setRoute keeps the options of an existing route that the flag does not name.
func (e edits) setRoute(l route.Numbered, flag string) error {
	r, options, err := parseFlag(flag)
	if err != nil {
		return err
	}
	n := l.Find(r)
	if n < 0 {
		n, options["host"] = l.Free(), r.String()
	} else {
		delete(options, "host")
	}
	if r.Port != 0 {
		options["port"] = fmt.Sprint(r.Port)
	}

	if turnsOff := options[maintenanceOption] != "" && !r.Maintenance; turnsOff && isClosedPath(l, r) {
		delete(options, maintenanceOption)
		if err := e.endMaintenance(l, n); err != nil {
			return err
		}
	}

	for option, value := range options {
		l[route.Key(n, option)] = value
	}
	setting.Normalize(setting.Service, l)
	return nil
}

func parseFlag(flag string) (route.Route, map[string]string, error) {
	options, alone := map[string]string{}, map[string]string{}
	for i, field := range strings.Split(flag, ",") {
		option, value, ok := strings.Cut(field, "=")
		if !ok && i == 0 {
			option, value = "host", field
		} else if !ok {
			value = "on"
		}
		options[option], alone[route.Key(0, option)] = value, value
	}

	// Other options need these, and the route may have them already. The manager checks the whole.
	for option, placeholder := range map[string]string{"trusted-proxies": "::1", "max-concurrency": "1"} {
		if _, named := options[option]; !named {
			alone[route.Key(0, option)] = placeholder
		}
	}

	routes, err := route.Parse(alone)
	if err != nil {
		return route.Route{}, nil, errors.New(strings.ReplaceAll(strings.TrimPrefix(err.Error(), "label "), route.Key(0, ""), ""))
	}
	return routes[0], options, nil
}

// withoutPassword cuts a flag where its password begins.
func withoutPassword(flag string) string {
	if before, _, found := strings.Cut(flag, ",pass"); found {
		return before + ",..."
	}
	return flag
}
