package tasks

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/engine/cdi"
	"skein/agent/engine/generic"
	"skein/agent/engine/kernel"
	"skein/agent/engine/spec"
	"skein/manager/api"
	"skein/manager/api/console"
	"skein/manager/api/runflags"
	"skein/overlay"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// request is the container that the spec asks for.
func (t *controller) request() (container.CreateRequest, error) {
	var err error
	cs := t.spec.ContainerSpec
	x := expander{a: t.a, hostname: t.Hostname}
	cfg := &container.Config{
		Image: cs.Image, Hostname: x.expand(cs.Hostname), User: cs.User, WorkingDir: cs.Dir, Tty: cs.TTY, OpenStdin: cs.OpenStdin,
		StopSignal: cs.StopSignal, Healthcheck: cs.Healthcheck, Labels: t.labels(),
	}
	for _, kv := range cs.Env {
		cfg.Env = append(cfg.Env, x.variable(kv))
	}
	cfg.Env = append(cfg.Env, generic.Env(t.a.Generic)...)
	if len(cs.Command) > 0 {
		cfg.Entrypoint = cs.Command
	}
	cfg.Cmd = cs.Args
	if cs.StopGracePeriod != nil {
		cfg.StopTimeout = new(int((*cs.StopGracePeriod + time.Second - 1) / time.Second))
	}
	hc := &container.HostConfig{
		NetworkMode: "none", ReadonlyRootfs: cs.ReadOnly, Init: cs.Init, GroupAdd: cs.Groups, Sysctls: cs.Sysctls,
		CapAdd: cs.CapabilityAdd, CapDrop: cs.CapabilityDrop, OomScoreAdj: int(cs.OomScoreAdj),
	}
	if t.onHost() {
		hc.NetworkMode = "host"
	}
	if size := cs.Labels[console.Label]; size != "" {
		cfg.StdinOnce = true
		hc.ConsoleSize = console.Size(size)
	}
	if t.clientPatience() > 0 {
		cfg.Labels[console.ReceiptLabel] = "true"
	}
	hc.Ulimits = cs.Ulimits
	for _, m := range cs.Mounts {
		m.Source = x.expand(m.Source)
		hc.Mounts = append(hc.Mounts, m)
	}
	for _, h := range cs.Hosts { // "address name [alias…]"
		f := strings.Fields(h)
		for _, name := range f[min(1, len(f)):] {
			hc.ExtraHosts = append(hc.ExtraHosts, name+":"+f[0])
		}
	}
	if d := cs.DNSConfig; d != nil {
		hc.DNSSearch, hc.DNSOptions = d.Search, d.Options
		hc.DNS = append(hc.DNS, d.Nameservers...)
	}
	if d := t.spec.LogDriver; d != nil {
		hc.LogConfig = container.LogConfig{Type: d.Name, Config: d.Options}
	}
	setResources(hc, t.spec.Resources)
	if hc.SecurityOpt, err = securityOptions(cs.Privileges); err != nil {
		return container.CreateRequest{}, err
	}
	if err := runflags.Apply(cs.Labels[runflags.Label], cfg, hc); err != nil {
		return container.CreateRequest{}, errkind.Invalid("label %s: %v", runflags.Label, err)
	}
	if names := generic.Devices(t.a.Generic); len(names) > 0 {
		hc.DeviceRequests = append(hc.DeviceRequests, container.DeviceRequest{Driver: cdi.Driver, DeviceIDs: names})
	}
	if x.err != nil {
		return container.CreateRequest{}, reason.Template.Mark(x.err)
	}
	return container.CreateRequest{Config: cfg, HostConfig: hc}, nil
}

// setResources sets the limits of a service's tasks. Of a reservation only its memory reaches the kernel, the rest is the scheduler's.
func setResources(hc *container.HostConfig, r *swarm.ResourceRequirements) {
	if r == nil {
		return
	}
	if l := r.Limits; l != nil {
		hc.Memory, hc.NanoCPUs = l.MemoryBytes, l.NanoCPUs
		if l.Pids > 0 {
			hc.PidsLimit = &l.Pids
		}
	}
	// Managers accept less than the engine does. Without the memory controller a reservation still counts for the scheduler.
	if r.Reservations != nil && r.Reservations.MemoryBytes >= spec.MinMemory && kernel.MemoryLimit() {
		hc.MemoryReservation = r.Reservations.MemoryBytes
	}
	if s := r.SwapBytes; s != nil {
		hc.MemorySwap = *s
		if *s >= 0 {
			hc.MemorySwap += hc.Memory // the engine counts both together
		}
	}
	hc.MemorySwappiness = r.MemorySwappiness
}

// securityOptions are a service's privileges as security options of a container.
func securityOptions(p *swarm.Privileges) ([]string, error) {
	if p == nil {
		return nil, nil
	}
	var out []string
	if p.NoNewPrivileges {
		out = append(out, "no-new-privileges")
	}
	if s := p.Seccomp; s != nil {
		switch s.Mode {
		case "", swarm.SeccompModeDefault:
		case swarm.SeccompModeUnconfined:
			out = append(out, "seccomp=unconfined")
		case swarm.SeccompModeCustom:
			out = append(out, "seccomp="+string(s.Profile))
		default:
			return nil, errkind.NotBuilt("seccomp mode %q of services is not supported by this version of skein", s.Mode)
		}
	}
	if a := p.AppArmor; a != nil && a.Mode == swarm.AppArmorModeDisabled {
		out = append(out, "apparmor=unconfined")
	}
	switch l := p.SELinuxContext; {
	case l == nil:
	case *l != (swarm.SELinuxContext{Disable: l.Disable}):
		return nil, errkind.NotBuilt("SELinux contexts of services are not supported by this version of skein")
	case l.Disable:
		out = append(out, "label=disable")
	}
	if p.CredentialSpec != nil && *p.CredentialSpec != (swarm.CredentialSpec{}) {
		return nil, errkind.NotBuilt("credential specs are not supported by this version of skein")
	}
	return out, nil
}

// labels are the spec's and those by which Docker's clients know a task's container.
func (t *controller) labels() map[string]string {
	out := map[string]string{}
	maps.Copy(out, t.spec.ContainerSpec.Labels)
	out["com.docker.swarm.task"] = ""
	out["com.docker.swarm.task.id"] = t.a.TaskId
	out["com.docker.swarm.task.name"] = t.name()
	out["com.docker.swarm.node.id"] = t.a.NodeId
	out["com.docker.swarm.service.id"] = t.a.ServiceId
	out["com.docker.swarm.service.name"] = t.a.ServiceName
	return out
}

// onHost: the task shares the node's network. Networks of the cluster are named by id, never by this word.
func (t *controller) onHost() bool {
	return slices.ContainsFunc(t.spec.Networks, func(n swarm.NetworkAttachmentConfig) bool { return n.Target == network.NetworkHost })
}

// hostPorts are the task's ports in mode host.
func (t *controller) hostPorts() []overlay.HostPort {
	var out []overlay.HostPort
	for _, p := range t.a.Ports {
		if p.Published != 0 {
			out = append(out, overlay.HostPort{Published: uint16(p.Published), Target: uint16(p.Target), Protocol: p.Protocol})
		}
	}
	return out
}

// sandbox is the container's network, with the addresses that the managers allocated.
func (t *controller) sandbox() (overlay.Sandbox, map[string]*network.EndpointSettings, error) {
	nets := map[string]*network.EndpointSettings{}
	if t.onHost() {
		return overlay.Sandbox{}, nets, nil
	}
	sb := overlay.Sandbox{DNS: true, Metadata: t.spec.ContainerSpec.Labels[api.LabelMetadata] == api.MetadataAllow}
	if d := t.spec.ContainerSpec.DNSConfig; d != nil {
		sb.SearchDNS = d.Search
		for _, n := range d.Nameservers {
			sb.Upstreams = append(sb.Upstreams, netip.AddrPortFrom(n, 53))
		}
	}
	for _, at := range t.a.Attachments {
		n := t.nets[at.NetworkId]
		if n == nil {
			return sb, nil, fmt.Errorf("task %s: network %s is not known on this node", t.a.TaskId, at.NetworkId)
		}
		if n.Ingress {
			continue
		}
		leg := overlay.Leg{NetworkID: n.Id}
		var err error
		if leg.Addr4, err = netip.ParsePrefix(at.Addr4); err != nil {
			return sb, nil, fmt.Errorf("task %s: address %q on network %s: %w", t.a.TaskId, at.Addr4, n.Name, err)
		}
		if at.Addr6 != "" {
			if leg.Addr6, err = netip.ParsePrefix(at.Addr6); err != nil {
				return sb, nil, fmt.Errorf("task %s: address %q on network %s: %w", t.a.TaskId, at.Addr6, n.Name, err)
			}
		}
		sb.Legs = append(sb.Legs, leg)
		nets[n.Name] = &network.EndpointSettings{
			NetworkID: n.Id, EndpointID: t.a.TaskId, IPAddress: leg.Addr4.Addr(), IPPrefixLen: leg.Addr4.Bits(), Aliases: at.Aliases,
			IPAMConfig: &network.EndpointIPAMConfig{IPv4Address: leg.Addr4.Addr()}, MacAddress: network.HardwareAddr(overlay.StationOfLeg(leg)),
			GlobalIPv6Address: leg.Addr6.Addr(), GlobalIPv6PrefixLen: max(leg.Addr6.Bits(), 0),
		}
	}
	sb.Gateway4, _ = netip.ParseAddr(t.a.Gateway4)
	sb.Gateway6, _ = netip.ParseAddr(t.a.Gateway6)
	return sb, nets, nil
}
