package cli

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/version"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"github.com/docker/cli/cli/flags"
)

// stackDaemon is of this version, and has a global service of the stack and another that publishes port 80.
type stackDaemon struct{ client.APIClient }

func (stackDaemon) Ping(context.Context, client.PingOptions) (client.PingResult, error) {
	return client.PingResult{}, nil
}

func (stackDaemon) ServerVersion(context.Context, client.ServerVersionOptions) (client.ServerVersionResult, error) {
	return client.ServerVersionResult{Components: []system.ComponentVersion{{Name: "Skein", Version: version.Version}}}, nil
}

func (stackDaemon) ServiceList(context.Context, client.ServiceListOptions) (client.ServiceListResult, error) {
	var proxy, agent swarm.Service
	proxy.Spec.Name, proxy.Endpoint.Ports = "proxy", []swarm.PortConfig{{PublishedPort: 80}}
	agent.Spec.Name, agent.Spec.Mode.Global = "shop_agent", &swarm.GlobalService{}
	return client.ServiceListResult{Items: []swarm.Service{proxy, agent}}, nil
}

func TestStackIsCheckedFirst(t *testing.T) {
	for name, c := range map[string]struct {
		file    string
		deploys bool
		lines   []string
	}{
		"ignored keys": {`x-common: &common
  privileged: true
services:
  web:
    <<: *common
    image: web
    tmpfs:
      - /tmp
`, true, []string{"-:2: services.web.privileged: ignored", "-:7: services.web.tmpfs: ignored"}},
		"keys of compose": {`name: shop
services:
  web:
    image: web
    mem_limit: 1g
    profiles: [debug]
`, false, []string{"-:1: name: ", "-:5: services.web.mem_limit: Set resource limits", "-:6: services.web.profiles: "}},
		"refused by managers": {`services:
  web:
    image: web
    ports: ["80:80"]
  db:
    image: db
    deploy:
      placement: {constraints: [nonsense]}
  agent: {image: agent}
networks:
  default: {driver: bridge}
  unused: {driver: bridge}
`, false, []string{"-:4: services.web.ports: port 80/tcp is published by service proxy", "-:8: services.db.deploy.placement: ", "-:9: services.agent.deploy.mode: ", "-:11: networks.default: "}},
	} {
		var out strings.Builder
		docker, err := command.NewDockerCli(command.WithAPIClient(stackDaemon{}), command.WithErrorStream(&out), command.WithInputStream(io.NopCloser(strings.NewReader(c.file))))
		if err == nil {
			err = docker.Initialize(&flags.ClientOptions{ConfigDir: t.TempDir(), Hosts: []string{"unix:///nonexistent"}})
		}
		if err != nil {
			t.Fatal(err)
		}
		var deployed []byte
		cmd := &cobra.Command{RunE: func(*cobra.Command, []string) (err error) {
			deployed, err = io.ReadAll(docker.In())
			return err
		}}
		cmd.Flags().StringSlice("compose-file", []string{"-"}, "")
		checkStackFirst(cmd, docker)
		if err := cmd.RunE(cmd, []string{"shop"}); err != nil {
			out.WriteString(err.Error())
		}
		lines := strings.Split(out.String(), "\n")
		if (string(deployed) == c.file) != c.deploys || !slices.EqualFunc(lines[:len(lines)-1], c.lines, strings.HasPrefix) {
			t.Errorf("%s: deployed %q, and said:\n%s", name, deployed, &out)
		}
	}
}
