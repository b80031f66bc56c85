package machine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/remote"
	"skein/manager/api/printable"
	"skein/manager/api/site"
)

// plan is what "machine add" is about to do.
type plan struct {
	hosts     []*host      // that the user has named
	entry     *host        // a manager, or the machine that founds the cluster
	nodes     []swarm.Node // that the cluster has
	others    []*host      // those of them that the user has not named, as far as ssh reaches them
	promoted  []*host
	version   string // that gets installed
	warnings  []string
	encrypted bool // the cluster is, or will be
}

// survey looks at the machines, one after the other: ssh may have a question for each.
func survey(ctx context.Context, hosts []*host) error {
	var errs []error
	for _, h := range hosts {
		err := h.readFacts(ctx)
		if err == nil && h.facts.is("running") {
			err = h.readMembership(ctx)
		}
		if err == nil && h.nodeID == "" {
			for _, problem := range h.facts.lacks() {
				err = errors.Join(err, fmt.Errorf("machine %s: %s", h, problem))
			}
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// newPlan finds the cluster: that of a named manager, or of the context's machine, or else a new one.
func newPlan(ctx context.Context, hosts []*host, ofContext *remote.Machine, managers int) (*plan, error) {
	if err := survey(ctx, hosts); err != nil {
		return nil, err
	}
	p := &plan{hosts: hosts, entry: hosts[0]}
	if i := slices.IndexFunc(hosts, func(h *host) bool { return h.manages }); i >= 0 {
		p.entry = hosts[i]
	} else if ofContext != nil {
		if p.entry = p.named(*ofContext); p.entry == nil {
			p.entry = &host{Machine: *ofContext}
			if err := survey(ctx, []*host{p.entry}); err != nil || !p.entry.manages {
				return nil, errors.Join(err, fmt.Errorf("the context leads to %s, which is no working manager: name a manager too, or begin another cluster with --name", p.entry))
			}
		}
	}
	if p.entry.manages {
		c := through(p.entry)
		defer c.Close()
		var err error
		if p.nodes, err = c.nodes(ctx); err != nil {
			return nil, err
		}
	}
	if err := p.checkMembers(); err != nil {
		return nil, err
	}
	if err := chooseAddresses(ctx, p.entry, hosts); err != nil {
		return nil, err
	}
	var err error
	if p.encrypted = slices.ContainsFunc(p.addresses(), site.Public); p.entry.manages {
		p.encrypted, err = p.entry.encrypts(ctx)
	}
	p.chooseManagers(managers)
	return p, err
}

// callsOut reports whether other nodes cannot call a machine, as one at home.
func (p *plan) callsOut(h *host) bool {
	return p.encrypted && mixed(p.addresses()) && !site.Public(h.address)
}

// mixed reports whether some addresses are public and some are not.
func mixed(all []netip.Addr) bool {
	return slices.ContainsFunc(all, site.Public) && slices.ContainsFunc(all, func(a netip.Addr) bool { return a.IsValid() && !site.Public(a) })
}

func (p *plan) named(m remote.Machine) *host {
	for _, h := range p.hosts {
		if h.String() == m.String() {
			return h
		}
	}
	return nil
}

// checkMembers refuses machines of another cluster, and names that are taken. It notes the nodes that were not named.
func (p *plan) checkMembers() error {
	names := map[string]string{}
	for _, n := range p.nodes {
		if slices.ContainsFunc(p.hosts, func(h *host) bool { return h.nodeID == n.ID }) {
			continue
		}
		h, err := hostOf(n)
		switch {
		case n.Status.State != swarm.NodeStateReady: // perhaps a machine that was set up anew, or whose join was cut off
			p.warn("node %s is %s: when it is back, add it again to bring its firewall up to date", nameOf(n), n.Status.State)
			continue
		case n.ID == p.entry.nodeID:
			p.others = append(p.others, p.entry)
		case err != nil:
			p.warn("node %s was not added by SSH: open its firewall to the new machines yourself, or name it too", nameOf(n))
		default:
			p.others = append(p.others, h)
		}
		names[n.Description.Hostname] = "node " + n.ID
	}
	for _, h := range p.hosts {
		name := h.facts.get("hostname")
		switch {
		case h.nodeID != "" && !slices.ContainsFunc(p.nodes, func(n swarm.Node) bool { return n.ID == h.nodeID }):
			return fmt.Errorf(`machine %s is in another cluster: name a manager of that one too, or run "skein swarm leave" there`, h)
		case h.nodeID == "" && names[name] != "":
			return fmt.Errorf(`machine %s is called %q, as %s is: rename it with "hostnamectl set-hostname NAME"`, h, name, names[name])
		}
		names[name] = "machine " + h.String()
	}
	return nil
}

func (p *plan) warn(format string, args ...any) {
	p.warnings = append(p.warnings, fmt.Sprintf(format, args...))
}

// sensibleManagers is three as soon as there are three nodes: two fail more often than one.
func sensibleManagers(nodes int) int {
	if nodes < 3 {
		return 1
	}
	return 3
}

func (p *plan) chooseManagers(want int) {
	all := slices.DeleteFunc(slices.Concat(p.hosts, p.others), p.callsOut)
	if want == 0 {
		want = sensibleManagers(len(all))
	}
	have := max(1, len(slices.DeleteFunc(slices.Clone(p.nodes), func(n swarm.Node) bool { return !isManager(n) })))
	for _, h := range all {
		if have+len(p.promoted) < want && h != p.entry && !p.manages(h) {
			p.promoted = append(p.promoted, h)
		}
	}
}

func (p *plan) manages(h *host) bool {
	return slices.ContainsFunc(p.nodes, func(n swarm.Node) bool { return n.ID == h.nodeID && isManager(n) })
}

// addresses are those of all nodes, old and new.
func (p *plan) addresses() (all []netip.Addr) {
	for _, n := range p.nodes {
		all = append(all, addressOf(n))
	}
	for _, h := range p.hosts {
		all = append(all, h.address)
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

func (p *plan) steps(h *host) (steps []string) {
	if h.facts != nil && !h.facts.is("installed") {
		steps = append(steps, "install "+p.version)
	}
	if firewall := h.facts.get("firewall"); firewall != "" {
		steps = append(steps, "open "+firewall)
	}
	switch {
	case h.nodeID != "":
	case h == p.entry:
		steps = append(steps, "found the cluster")
	default:
		steps = append(steps, "join")
	}
	if slices.Contains(p.promoted, h) {
		steps = append(steps, "become a manager")
	}
	return steps
}

func (p *plan) print(out io.Writer) error {
	if p.entry.manages {
		fmt.Fprintf(out, "The cluster of %s has %d nodes.\n\n", p.entry, len(p.nodes))
	}
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "MACHINE\tNAME\tADDRESS\tSTEPS")
	for _, h := range slices.Concat(p.hosts, p.others) {
		steps, address := p.steps(h), h.address.String()
		if own := h.ownAddresses(); len(own) > 0 && h.address.Is4() && !slices.Contains(own, h.address) {
			address += " (NAT)"
		} else if p.callsOut(h) {
			address += " (calls out)"
		}
		if len(steps) > 0 || slices.Contains(p.hosts, h) {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", h, printable.Line(h.facts.get("hostname")), address, printable.Line(strings.Join(append(steps, "try its paths"), ", ")))
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out, "\nWhere ufw or firewalld is on, it opens the cluster's ports to the nodes, and TCP 80 and 443 to all. Its other rules stay.")
	switch all := p.addresses(); {
	case p.encrypted && mixed(all):
		fmt.Fprintln(out, "Traffic between the nodes is encrypted. TCP 2377 and UDP 51840 are opened to all, since a machine calls out from an address that may change.")
	case p.encrypted:
		fmt.Fprintln(out, "Traffic between the nodes is encrypted.")
	case len(all) > 1 && slices.ContainsFunc(all, site.Public):
		p.warn(`the nodes meet over public addresses, and requests travel between them in plain text: run "skein cluster set encryption=on" first`)
	}
	for _, warning := range p.warnings {
		fmt.Fprintln(out, "WARNING:", printable.Line(warning))
	}
	return nil
}
