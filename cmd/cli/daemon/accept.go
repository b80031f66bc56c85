package daemon

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"

	"skein/cmd/cli/remote"
)

// AcceptContext has a context take the cluster that answers at a target, which becomes its home node. An empty target is the home node
// that it has. The context stays as it is if no daemon answers.
func AcceptContext(ctx context.Context, docker command.Cli, name, target string) (Context, error) {
	if name == command.DefaultContextName {
		return Context{}, errors.New(`the context "default" remembers no cluster: name one from "skein context ls"`)
	}
	s, err := newSearch(docker, name, AnyManager)
	if errdefs.IsNotFound(err) {
		return Context{}, fmt.Errorf(`there is no context %.100q: see "skein context ls"`, name)
	} else if err != nil {
		return Context{}, err
	}
	host, err := s.record.hostFor(target)
	if err != nil {
		return Context{}, err
	}
	found, err := s.visit(ctx, host)
	if err != nil {
		return Context{}, fmt.Errorf("context %s was not changed: %w", name, err)
	}
	if err := rebind(docker, name, found); err != nil {
		return Context{}, err
	}
	return LoadContext(docker, name)
}

// hostFor reads a login or a URL.
func (c Context) hostFor(target string) (string, error) {
	if target == "" {
		return c.Host, nil
	}
	if strings.Contains(target, "://") && !strings.HasPrefix(target, "ssh://") {
		return target, nil
	}
	home, bySSH := machineAt(c.Host)
	if !bySSH && !strings.HasPrefix(target, "ssh://") {
		return "", fmt.Errorf("context %s does not use SSH: give the host in the form of %s", c.Name, c.Host)
	}
	machine, err := remote.Parse(target)
	if machine.Socket == "" {
		machine.Socket = home.Socket
	}
	return "ssh://" + machine.String() + machine.Socket, err
}

// visit finds out who answers at a host, whatever the context expects.
func (s search) visit(ctx context.Context, host string) (attempt, error) {
	s.record = Context{Name: s.record.Name, Host: host}
	found := s.try(ctx, host)
	found.close()
	if found.err != nil && !found.lastResort {
		return found, fmt.Errorf("%s: %w", shortHost(host), found.err)
	}
	return found, nil
}

func rebind(docker command.Cli, name string, found attempt) error {
	err := UpdateContext(docker, name, func(c *Context) {
		c.repoint(found.host)
		c.absorb(found)
	})
	if err != nil {
		return fmt.Errorf("save context %s: %w", name, err)
	}
	return nil
}

// ResetHome makes the endpoint that the user has just set the home node, even if it had followed to that very host before.
func ResetHome(docker command.Cli, name string) error {
	return UpdateContext(docker, name, func(c *Context) {
		if c.Endpoint != c.Host {
			c.repoint(c.Endpoint)
		}
	})
}

// FollowMembership updates the current context after a command that made its home node found, join, recover or leave a cluster.
func (c Client) FollowMembership(ctx context.Context, docker command.Cli) error {
	name := docker.CurrentContext()
	if name == command.DefaultContextName || c.connector() == nil || !c.connector().connected() {
		return nil
	}
	s, err := newSearch(docker, name, AnyManager)
	if err != nil {
		return err
	}
	found, err := s.visit(ctx, s.record.Host)
	if err != nil {
		return err
	}
	if s.record.followsHome(found.identity) {
		return rebind(docker, name, found)
	}
	_, err = fmt.Fprintf(docker.Err(), "Note: context %s stays with the other managers of its cluster. To have it follow %s, run: %s\n",
		name, shortHost(found.host), s.acceptCommand(found.host))
	return err
}

// followsHome decides whether a context goes along with its home node. One that was made by hand stands for that machine.
// One that "machine add" made stands for the cluster, and must not lose sight of managers that may still run it.
func (c Context) followsHome(now Identity) bool {
	if !c.EndpointFollows || len(c.hosts()) == 1 {
		return true
	}
	return now.Manager && now.Cluster.ID == c.Cluster.ID
}

// Summary says where a context leads.
func (c Context) Summary() string {
	text := fmt.Sprintf("Context %s leads to %s", c.Name, shortHost(c.Host))
	if c.NodeID == "" {
		return text + ", which takes part in no cluster."
	}
	if c.Cluster.ID != "" {
		text += fmt.Sprintf(" in cluster %.12s", c.Cluster.ID)
	}
	var names []string
	for _, manager := range c.Managers {
		names = append(names, manager.Name)
	}
	if len(names) == 0 {
		return text + ", and to no other node."
	}
	return text + ". Managers: " + strings.Join(names, ", ") + "."
}
