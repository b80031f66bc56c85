package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/api/stackvolume"
	"skein/runtime/errkind"
)

const (
	maxRefusals   = 10   // in one answer
	maxReferences = 1000 // networks, secrets and configs of a spec: each is a question to the leader
)

// specCheck collects what a spec uses beyond its stack and the user's grants.
type specCheck struct {
	*request
	spec          *swarm.ServiceSpec
	stack         string
	driverVolumes func() []mount.Mount
	refusals      []error
}

// checkSpec allows a spec that stays within its stack and the user's grants. It replaces names of networks by ids.
func (q *request) checkSpec(spec *swarm.ServiceSpec, stack string) error {
	task := &spec.TaskTemplate
	cs := task.ContainerSpec
	if !runsContainers(task) {
		return q.onlyAdmins("deploy a service that is not made of containers")
	}
	if len(task.Networks)+len(cs.Secrets)+len(cs.Configs) > maxReferences {
		return errkind.Invalid("service %s has more than %d networks, secrets and configs", spec.Name, maxReferences)
	}
	c := &specCheck{request: q, spec: spec, stack: stack, driverVolumes: sync.OnceValue(q.DriverVolumes)}
	labels := spec.Labels
	if q.backupsChecked {
		labels = protection.Without(spec).Labels
	}
	c.add(q.checkLabels(stack, labels))
	c.add(q.checkLabels(stack, cs.Labels))
	c.checkNetworks(task.Networks)
	c.checkRoutes()
	c.checkSecretsAndConfigs(cs)
	c.checkPrivileges(cs)
	c.checkHostResources(task)
	for _, m := range cs.Mounts {
		c.checkMount(m)
	}
	return errors.Join(c.refusals...)
}

// runsContainers reports whether a task is a plain container. A plugin or a network attachment has fields that no check here looks at.
func runsContainers(task *swarm.TaskSpec) bool {
	if task.PluginSpec != nil || task.NetworkAttachmentSpec != nil {
		return false
	}
	hasContainerRuntime := task.Runtime == "" || task.Runtime == swarm.RuntimeContainer
	return hasContainerRuntime && task.ContainerSpec != nil
}

// checkStored is checkSpec for a spec that is deployed already, and must not be written to.
func (q *request) checkStored(stored *swarm.ServiceSpec, stack string) error {
	spec := *protection.Without(stored) // Backups give whoever controls the service nothing more.
	spec.TaskTemplate.Networks = slices.Clone(spec.TaskTemplate.Networks)
	if err := q.checkSpec(&spec, stack); err != nil {
		return fmt.Errorf("service %s as it is deployed: %w", spec.Name, err)
	}
	return nil
}

// add records a refusal, and ignores nil. The check goes on, so that one answer lists all the grants that are missing.
func (c *specCheck) add(err error) {
	if err != nil && len(c.refusals) < maxRefusals {
		c.refusals = append(c.refusals, err)
	}
}

// need records a refusal unless the user has the grant.
func (c *specCheck) need(kind, name string) { c.add(c.needGrant(kind, name)) }

// use allows an object of the same stack, or a granted one.
func (c *specCheck) use(kind, ref string) owned {
	o, err := c.find(kind, ref)
	c.add(err)
	if err == nil && o.stack != c.stack && !c.shared(kind, o.name) {
		c.need(kind, o.name)
	}
	return o
}

func (c *specCheck) checkNetworks(list []swarm.NetworkAttachmentConfig) {
	for i, n := range list {
		o := c.use("network", n.Target)
		list[i].Target = o.id
		if len(n.DriverOpts) > 0 {
			c.add(c.onlyAdmins("set driver options on network %s", n.Target))
		}
		// On a shared network an alias could take another stack's clients. The service's short name must pass all the same, because
		// "docker stack deploy" always adds it.
		isSharedNetwork := o.stack != c.stack
		for _, alias := range n.Aliases {
			if isSharedNetwork && !c.isHarmlessShortName(alias) && !c.ownsName(c.stack, alias) {
				c.add(c.denied("use the alias %q on the shared network %s: begin it with %q", alias, o.name, c.stack+"_"))
			}
		}
	}
}

// isHarmlessShortName reports whether an alias is the service's name without its stack, and resembles neither a domain nor a name of
// another stack.
func (c *specCheck) isHarmlessShortName(alias string) bool {
	isShortName := c.stack+"_"+alias == c.spec.Name
	return isShortName && !strings.Contains(alias, ".") && !c.ofOtherStack(alias)
}

// ofOtherStack reports whether DNS, which ignores case, could take a name for one of another stack.
func (c *specCheck) ofOtherStack(name string) bool {
	for _, other := range c.knownStacks() {
		if other != c.stack && strings.HasPrefix(strings.ToLower(name), strings.ToLower(other)+"_") {
			return true
		}
	}
	return false
}

// checkSecretsAndConfigs goes by ids, because the managers do. The name beside an id could be any name.
func (c *specCheck) checkSecretsAndConfigs(cs *swarm.ContainerSpec) {
	for _, s := range cs.Secrets {
		if s != nil {
			c.checkReference("secret", s.SecretName, &s.SecretID)
		}
	}
	for _, s := range cs.Configs {
		if s != nil {
			c.checkReference("config", s.ConfigName, &s.ConfigID)
		}
	}
}

// checkReference checks one secret or config of a spec. A project may give only the name. The reference then gets the id that was
// checked, or stays without one if the project itself declares the object.
func (c *specCheck) checkReference(kind, name string, id *string) {
	isProject := c.projectObjects != nil
	if *id == "" && isProject {
		*id = c.use(kind, name).id
	} else {
		c.use(kind, *id)
	}
}

func (c *specCheck) checkPrivileges(cs *swarm.ContainerSpec) {
	for _, name := range cs.CapabilityAdd {
		c.need("cap", strings.TrimPrefix(strings.ToUpper(name), "CAP_"))
	}
	onHost := slices.ContainsFunc(c.spec.TaskTemplate.Networks, func(n swarm.NetworkAttachmentConfig) bool { return n.Target == network.NetworkHost })
	for key := range cs.Sysctls {
		// Only the settings of the container's own network namespace are free. A key becomes a path, so a slash could lead elsewhere.
		isNetworkSetting := strings.HasPrefix(key, "net.") && !strings.Contains(key, "/")
		if onHost || !isNetworkSetting {
			c.need("sysctl", key)
		}
	}
	for _, u := range cs.Ulimits {
		if u != nil {
			c.add(c.checkUlimit(u.Name))
		}
	}
	if cs.OomScoreAdj < 0 {
		c.need("security", "oom-score")
	}
	p := cs.Privileges
	if p == nil {
		return
	}
	if s := p.Seccomp; s != nil {
		changesMode := s.Mode != "" && s.Mode != swarm.SeccompModeDefault
		if changesMode || len(s.Profile) > 0 {
			c.need("security", "seccomp")
		}
	}
	if a := p.AppArmor; a != nil && a.Mode != "" && a.Mode != swarm.AppArmorModeDefault {
		c.need("security", "apparmor")
	}
	if l := p.SELinuxContext; l != nil && *l != (swarm.SELinuxContext{}) {
		c.need("security", "selinux")
	}
	if s := p.CredentialSpec; s != nil && *s != (swarm.CredentialSpec{}) {
		c.add(c.onlyAdmins("use a credential spec"))
	}
}

func (q *request) checkUlimit(name string) error {
	if slices.Contains([]string{"core", "cpu", "data", "fsize", "memlock", "nofile", "nproc", "stack"}, name) {
		return nil
	}
	return q.needGrant("ulimit", name)
}

func (c *specCheck) checkHostResources(task *swarm.TaskSpec) {
	// Other drivers make the daemon open the sockets and files that their options name. Without a name the driver is the node's choice.
	switch d := task.LogDriver; {
	case d == nil, d.Name == "json-file", d.Name == "local", d.Name == "none":
	case d.Name != "":
		c.need("log-driver", d.Name)
	default:
		for key := range d.Options {
			if key != "max-size" && key != "max-file" {
				c.add(c.denied("set the log option %s without a log driver: name the driver", key))
			}
		}
	}
	if r := task.Resources; r != nil && r.Reservations != nil {
		for _, g := range r.Reservations.GenericResources {
			if g.NamedResourceSpec != nil {
				c.need("device", g.NamedResourceSpec.Kind)
			}
			if g.DiscreteResourceSpec != nil {
				c.need("device", g.DiscreteResourceSpec.Kind)
			}
		}
	}
	if e := c.spec.EndpointSpec; e != nil {
		for _, p := range e.Ports {
			usesRoutingMesh := p.PublishMode == "" || p.PublishMode == swarm.PortConfigPublishModeIngress
			if p.PublishedPort != 0 && !usesRoutingMesh {
				c.need("host-port", fmt.Sprint(p.PublishedPort))
			}
		}
	}
}

func (c *specCheck) checkMount(m mount.Mount) {
	switch m.Type {
	case mount.TypeImage:
	case mount.TypeVolume:
		c.checkVolume(m)
	case mount.TypeCluster:
		if !c.ownsName(c.stack, m.Source) {
			c.need("volume", m.Source)
		}
	case project.MountFiles: // These are uploaded files, not a path of a node: see onlyAsFiles.
	case mount.TypeBind:
		c.checkBind(m)
	case mount.TypeTmpfs:
		if o := m.TmpfsOptions; o != nil && slices.Contains(slices.Concat(o.Options...), "dev") {
			c.add(c.onlyAdmins("mount a tmpfs with the option dev"))
		}
	default:
		c.add(c.onlyAdmins("use mounts of type %q", m.Type))
	}
}

// checkBind allows the granted path itself and nothing below it: a container could put a link to anywhere there.
func (c *specCheck) checkBind(m mount.Mount) {
	var o mount.BindOptions
	if m.BindOptions != nil {
		o = *m.BindOptions
	}
	if o.Propagation == mount.PropagationShared || o.Propagation == mount.PropagationRShared {
		c.add(c.onlyAdmins("share mounts with the host (%s)", o.Propagation))
	}
	private := o.Propagation == "" || o.Propagation == mount.PropagationPrivate || o.Propagation == mount.PropagationRPrivate
	// A mount below the path can be writable if it propagates from the host later, or if read-only is not recursive.
	staysReadOnly := m.ReadOnly && private && !o.ReadOnlyNonRecursive
	// The grant "path" includes "path-ro". A user who has neither is told to ask for the smaller one.
	if staysReadOnly && !c.user.Granted("path", m.Source) {
		c.need("path-ro", m.Source)
		return
	}
	c.need("path", m.Source)
}

func (c *specCheck) checkVolume(m mount.Mount) {
	if o := m.VolumeOptions; o != nil {
		c.add(c.checkLabels(c.stack, o.Labels))
		c.checkVolumeDriver(o.DriverConfig)
	}
	if m.Source == "" || c.user.Granted("volume", m.Source) {
		return
	}
	name := strings.ReplaceAll(m.Source, "{{.Service.Name}}", c.spec.Name)
	if !c.ownsName(c.stack, name) {
		c.need("volume", m.Source)
		return
	}
	// A volume keeps the driver options that it was made with. So a mount that only names it needs the grants for the options that any
	// other service gives to that name.
	for _, other := range c.driverVolumes() {
		if mayBeEqual(name, other.Source) {
			c.checkVolumeDriver(other.VolumeOptions.DriverConfig)
		}
	}
}

func (c *specCheck) checkVolumeDriver(d *mount.Driver) {
	switch {
	case d == nil:
	case d.Name != "" && d.Name != "local":
		c.need("volume-driver", d.Name)
	case stackvolume.ReachesHost(d.Options):
		c.need("volume-driver", "local")
	}
}

// mayBeEqual reports whether two names may expand to the same.
func mayBeEqual(a, b string) bool {
	a, aTemplate := literalPrefix(a)
	b, bTemplate := literalPrefix(b)
	aMayExpandToB := aTemplate && strings.HasPrefix(b, a)
	bMayExpandToA := bTemplate && strings.HasPrefix(a, b)
	return a == b || aMayExpandToB || bMayExpandToA
}

// literalPrefix is what every expansion of a name begins with. A template can trim the white space before it.
func literalPrefix(name string) (prefix string, template bool) {
	prefix, _, template = strings.Cut(name, "{{")
	return strings.TrimSpace(prefix), template
}
