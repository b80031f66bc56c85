package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/sync/errgroup"

	"skein/cmd/cli/remote"
	"skein/runtime/backoff"
)

// errOtherMachine means that a login works, but does not lead to the machine that was meant.
var errOtherMachine = errors.New("the login leads to another machine, or to a reinstalled one")

// errDaemonSilent means that a machine is on and may be the node that was meant, so it must not be taken for dead.
var errDaemonSilent = errors.New(`it has a node's state in /var/lib/skein, but its daemon does not answer: start it with "systemctl start skein", or move /var/lib/skein away`)

// errNoSocket means that a daemon runs, but that neither the usual socket nor the usual state directory tells its node.
var errNoSocket = errors.New("its daemon reports no node ID at the default socket")

// host is a machine, and what is known of it.
type host struct {
	remote.Machine
	identity
	// facts is nil unless the machine was surveyed.
	facts  facts
	shell  shell
	daemon daemonAPI
	// toInstall is set if the machine needs the package.
	toInstall *packageFile
}

func (p *planner) hostAt(login remote.Machine) *host {
	return &host{Machine: login, shell: p.world.shell(login), daemon: p.world.daemon(login)}
}

// hasLogin is false for a daemon that the command line names without SSH.
func (h *host) hasLogin() bool { return h.Host != "" }

func (h *host) failed(what string, err error) error {
	if err == nil {
		return nil
	}
	if !h.hasLogin() {
		return fmt.Errorf("%s: %w", what, err)
	}
	return fmt.Errorf("machine %s: %s: %w", h, what, err)
}

// survey looks at whichever machine answers at a login.
func (p *planner) survey(ctx context.Context, login remote.Machine) (*host, error) {
	h := p.hostAt(login)
	if err := h.readFacts(ctx); err != nil {
		return nil, err
	}
	if err := h.readIdentity(ctx); err != nil {
		return nil, err
	}
	if h.nodeID == "" && h.facts.is("port2377") {
		// The port may have been that of an interrupted join, which has been given up while readIdentity waited for it.
		return h, h.readFacts(ctx)
	}
	return h, nil
}

func (h *host) readFacts(ctx context.Context) (err error) {
	h.facts, err = h.shell.facts(ctx)
	return h.failed("inspect it", err)
}

// ensureFacts reads the facts of a machine that was not surveyed.
func (h *host) ensureFacts(ctx context.Context) error {
	if len(h.facts) > 0 {
		return nil
	}
	return h.readFacts(ctx)
}

// readIdentity learns which node the machine is, as after a join. It must still be the same machine.
func (h *host) readIdentity(ctx context.Context) error {
	found, err := h.shell.identify(ctx)
	if err != nil {
		return h.failed("inspect it", err)
	}
	if h.machineID != "" && found.machineID != h.machineID {
		return h.failed("inspect it", errOtherMachine)
	}
	if !found.address.IsValid() {
		found.address = h.address
	}
	h.identity = found
	return nil
}

// act changes a machine, if its login still leads to the machine and the node that the plan was made for.
func (h *host) act(ctx context.Context, what string, action func(context.Context) error) error {
	// A new login between the check and the change could lead to another machine.
	ctx, err := h.shell.keepLogin(ctx)
	if err != nil {
		return h.failed(what, err)
	}

	found, err := h.shell.identify(ctx)
	if err != nil {
		return h.failed(what, err)
	}
	if found.machineID != h.machineID {
		return h.failed(what, errOtherMachine)
	}
	if found.nodeID != h.nodeID {
		return h.failed(what, errors.New("it has joined or left a cluster since the plan was made"))
	}
	return h.failed(what, action(ctx))
}

// loginOf prefers this person's own login to the one in the node's label.
func (p *planner) loginOf(n swarm.Node) (remote.Machine, bool) {
	if login, ok := p.context.logins[n.ID]; ok {
		return login, true
	}
	login, err := remote.Parse(n.Spec.Labels[labelSSH])
	if err != nil {
		return login, false
	}
	// Whoever reaches the manager under another account than its label has is a colleague, with that account everywhere.
	if p.via != nil && p.via.hasLogin() {
		manager, _ := p.node(p.via.nodeID)
		if labelled, err := remote.Parse(manager.Spec.Labels[labelSSH]); err == nil && labelled.User != p.via.User {
			login.User = p.via.User
		}
	}
	return login, true
}

// hostOf logs in at a node's machine, and checks that it is that node.
func (p *planner) hostOf(ctx context.Context, n swarm.Node) (*host, error) {
	if h := p.hosts[n.ID]; h != nil {
		return h, nil
	}
	login, ok := p.loginOf(n)
	if !ok {
		return nil, fmt.Errorf(`no SSH login is known for node %s: run "skein machine add USER@HOST" for it`, nameOf(n))
	}
	h, err := p.logIn(n, login, func(h *host) error {
		h.address = addressOf(n)
		if err := h.readIdentity(ctx); err != nil {
			return err
		}
		if h.nodeID != n.ID {
			return fmt.Errorf(`machine %s is not node %s (%s): %w. Give the right login with "skein machine add USER@HOST"`, h, nameOf(n), n.ID, errOtherMachine)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	p.hosts[n.ID] = h
	return h, nil
}

// logIn returns the machine at a login if it proves to be the node. Otherwise it tries the same account
// at the host in the node's label, because a colleague may have moved the machine.
func (p *planner) logIn(n swarm.Node, login remote.Machine, checkIsNode func(*host) error) (*host, error) {
	h := p.hostAt(login)
	failure := checkIsNode(h)
	if failure == nil {
		return h, nil
	}
	stored, err := remote.Parse(n.Spec.Labels[labelSSH])
	// The user's own SSH command is promised the node's address.
	if err != nil || stored.Host == login.Host || login.Command != "" {
		return nil, failure
	}
	stored.User = cmp.Or(login.User, stored.User)
	h = p.hostAt(stored)
	err = checkIsNode(h)
	if errors.Is(err, errDaemonSilent) {
		return nil, err // the machine must not be taken for dead
	}
	if err != nil {
		return nil, failure
	}
	return h, nil
}

// reachNodes logs in at each ready node, one after the other: ssh may have a question for each.
// A node that cannot be reached gets a warning, so that one bad login does not block every command.
func (p *planner) reachNodes(ctx context.Context) {
	for _, n := range p.nodes {
		if !isReady(n) {
			continue
		}
		if _, err := p.hostOf(ctx, n); err != nil && ctx.Err() == nil {
			p.warn("the firewall of node %s could not be updated: %v", nameOf(n), err)
		}
	}
}

// reachedHosts returns the machines in p.hosts, in the order of their nodes' names.
func (p *planner) reachedHosts() (hosts []*host) {
	for _, n := range p.nodes {
		if h := p.hosts[n.ID]; h != nil {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

// each works on all hosts side by side, and returns all errors.
func each(hosts []*host, f func(*host) error) error {
	errs := make([]error, len(hosts))
	var g errgroup.Group
	g.SetLimit(8)
	for i, h := range hosts {
		g.Go(func() error { errs[i] = f(h); return nil })
	}
	return errors.Join(append(errs, g.Wait())...)
}

// await repeats a check until it passes. After the limit it returns why it did not.
func await(ctx context.Context, limit time.Duration, check func(context.Context) error) error {
	for end := time.Now().Add(limit); ; {
		once, cancel := context.WithTimeout(ctx, 30*time.Second)
		err := check(once)
		cancel()
		if err == nil || time.Now().After(end) {
			return err
		}
		if err := backoff.Sleep(ctx, 500*time.Millisecond); err != nil {
			return err
		}
	}
}
