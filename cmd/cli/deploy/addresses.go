package deploy

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/output"
	"skein/manager/api"
	"skein/manager/api/certificate"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/hostaddr"
	"skein/manager/api/knownport"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/route"
)

// maxAddresses are shown of a service, which may publish a range of a thousand ports.
const maxAddresses = 10

// showAddresses prints where a stack answers. The verdict does not depend on that, so what cannot be asked is left out.
func (r *run) showAddresses(d project.Deploy) {
	if r.log() == io.Discard {
		return
	}
	docker, err := r.Docker(r.cmd)
	if err != nil {
		return
	}
	ctx, daemon := r.cmd.Context(), docker.Client()
	services, _ := daemon.ServiceList(ctx, client.ServiceListOptions{Filters: client.Filters{}.Add("label", api.StackLabel+"="+d.Stack)})
	countGlobalTasks(ctx, daemon, d.Stack, services.Items)
	var certificates []certificate.Status
	var apps []health.App
	if slices.ContainsFunc(services.Items, func(s swarm.Service) bool { return len(route.LenientOf(s.Spec.Labels)) > 0 }) {
		_ = r.Get(r.cmd, certificatesPath, &certificates)
		if d.State.Done() {
			certificates = r.offerCertificates(d, services.Items, certificates)
		}
		_ = r.Get(r.cmd, endpoint.ListApps.Path, &apps)
	}
	var info client.SystemInfoResult
	if slices.ContainsFunc(services.Items, func(s swarm.Service) bool { return len(s.Endpoint.Ports) > 0 }) {
		info, _ = daemon.Info(ctx, client.InfoOptions{})
	}
	printAddresses(r.log(), services.Items, apps, certificates, cmp.Or(r.VisitAddress(r.cmd, info.Info.Swarm), "NODE"), r.verbose)
}

// countGlobalTasks sets the ServiceStatus of a stack's global services. That takes a second list, since one with counts lacks some ports.
func countGlobalTasks(ctx context.Context, daemon client.APIClient, stack string, services []swarm.Service) {
	if !slices.ContainsFunc(services, func(s swarm.Service) bool { return s.Spec.Mode.Global != nil }) {
		return
	}

	filters := client.Filters{}.Add("label", api.StackLabel+"="+stack).Add("mode", "global")
	counted, _ := daemon.ServiceList(ctx, client.ServiceListOptions{Filters: filters, Status: true})
	for _, global := range counted.Items {
		if i := slices.IndexFunc(services, func(s swarm.Service) bool { return s.ID == global.ID }); i >= 0 {
			services[i].ServiceStatus = global.ServiceStatus
		}
	}
}

// runsNowhere reports whether a global service is known to have no node.
func runsNowhere(s swarm.Service) bool {
	return s.Spec.Mode.Global != nil && s.ServiceStatus != nil && s.ServiceStatus.DesiredTasks == 0
}

// printAddresses names published ports at the address of one node.
func printAddresses(to io.Writer, services []swarm.Service, apps []health.App, certificates []certificate.Status, node string, verbose bool) {
	judged := map[string]health.Service{}
	for _, app := range apps {
		for _, s := range app.Services {
			judged[s.Name] = s
		}
	}
	slices.SortFunc(services, func(a, b swarm.Service) int { return cmp.Compare(a.Spec.Name, b.Spec.Name) })

	var table strings.Builder // A tabwriter writes cell by cell, but wrapping needs whole lines.
	w := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	portsPerLine := 3
	if verbose {
		portsPerLine = 1
	}
	for _, s := range services {
		lines := addressLines(judgedAddresses(s, judged[s.Spec.Name], certificates, node), portsPerLine)
		if len(lines) > 0 && runsNowhere(s) {
			lines = []string{"NOT SERVED: it runs on no node. See: skein why " + s.Spec.Name}
		}
		for _, address := range lines {
			fmt.Fprintf(w, "  %s\t%s\n", printable.Line(s.Spec.Name), printable.Line(address))
		}
	}

	w.Flush()
	fmt.Fprint(output.Wrapped(to), table.String())
}

// serviceAddress is a URL or a port of a service, or what stands in its place.
type serviceAddress struct {
	text        string
	onEveryNode bool // a port of the routing mesh
	rank        knownport.Rank
}

// addressLines gives each address a line, except that successive ports of the routing mesh share one.
func addressLines(addresses []serviceAddress, portsPerLine int) (lines []string) {
	var ports []string
	for i, address := range addresses {
		if !address.onEveryNode {
			lines = append(lines, address.text)
			continue
		}
		ports = append(ports, address.text)
		anotherFollows := i+1 < len(addresses) && addresses[i+1].onEveryNode
		if !anotherFollows || len(ports) == portsPerLine {
			lines = append(lines, strings.Join(ports, ", ")+" (every node)")
			ports = nil
		}
	}
	return lines
}

// Addresses are where a service answers. inherited is its health.Service.InheritedMaintenance.
func Addresses(s swarm.Service, inherited map[string]string, certificates []certificate.Status, node string) []string {
	return addressLines(judgedAddresses(s, health.Service{InheritedMaintenance: inherited}, certificates, node), 1)
}

// RankedAddress is one of the Addresses, with its place among those of an app.
type RankedAddress struct {
	Text string
	Rank knownport.Rank
}

// RankedAddresses returns the Addresses with their ranks.
func RankedAddresses(s swarm.Service, inherited map[string]string, certificates []certificate.Status, node string) (ranked []RankedAddress) {
	addresses := judgedAddresses(s, health.Service{InheritedMaintenance: inherited}, certificates, node)
	for i, text := range addressLines(addresses, 1) {
		ranked = append(ranked, RankedAddress{Text: text, Rank: addresses[i].rank})
	}
	return ranked
}

// judgedAddresses has the reason in the place of each address that the leader knows not to work.
func judgedAddresses(s swarm.Service, judged health.Service, certificates []certificate.Status, node string) (list []serviceAddress) {
	for _, r := range route.LenientOf(s.Spec.Labels) {
		r.Maintenance = r.Maintenance || judged.InheritedMaintenance[r.String()] != ""
		if why := judged.Unserved[r.String()]; why != "" {
			list = append(list, serviceAddress{text: fmt.Sprintf("%s is NOT SERVED: %s", r, why)})
		} else if r.Host != route.AnyHost {
			list = append(list, serviceAddress{text: routeURL(r, certificates), rank: knownport.Route})
		}
	}
	if judged.Has(health.NoReplica) {
		s.Endpoint.Ports = nil
	}
	for i, p := range s.Endpoint.Ports {
		address := portAddress(s, p, node, hostaddr.At(&s.Spec, i))
		address.rank = knownport.RankOf(p)
		list = append(list, address)
	}
	if n := len(list); n > maxAddresses {
		list = append(list[:maxAddresses-1], serviceAddress{text: fmt.Sprintf("and %d more", n-maxAddresses+1), rank: knownport.Backend})
	}
	return list
}

func routeURL(r route.Route, certificates []certificate.Status) string {
	scheme, notes := "http", []string{}
	if certificate.UsesHTTPS(r, certificates, time.Now()) {
		scheme = "https"
	}
	isOrdered := func(c certificate.Status) bool {
		return c.Name == r.Host && c.State == certificate.Ordering && !c.NotAfter.After(time.Now())
	}
	if r.HTTPS != route.HTTPSOff && slices.ContainsFunc(certificates, isOrdered) {
		notes = append(notes, "its certificate is being ordered")
	}
	if r.Maintenance {
		notes = append(notes, "in maintenance mode")
	}
	return strings.TrimSuffix(fmt.Sprintf("%s://%s (%s)", scheme, r, strings.Join(notes, "; ")), " ()")
}

func portAddress(s swarm.Service, p swarm.PortConfig, node string, bound []string) serviceAddress {
	switch port := fmt.Sprintf("%d/%s", p.PublishedPort, p.Protocol); {
	case bound != nil && p.PublishedPort != 0:
		return serviceAddress{text: "port " + port + " (only on " + strings.Join(bound, ", ") + " of the nodes)"}
	case p.PublishMode != swarm.PortConfigPublishModeHost:
		return serviceAddress{text: net.JoinHostPort(node, port), onEveryNode: true}
	case p.PublishedPort != 0:
		return serviceAddress{text: "port " + port + " (the nodes of its tasks)"}
	}
	return serviceAddress{text: fmt.Sprintf("a free port for %d/%s (see \"skein service ps %s\")", p.TargetPort, p.Protocol, s.Spec.Name)}
}
