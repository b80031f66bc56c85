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
	if cs == nil || task.PluginSpec != nil || task.NetworkAttachmentSpec != nil || task.Runtime != "" && task.Runtime != swarm.RuntimeContainer {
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
	c.networks(task.Networks)
	c.routes()
	c.files(cs)
	c.privileges(cs)
	c.hostResources(task)
	for _, m := range cs.Mounts {
		c.mount(m)
	}
	return errors.Join(c.refusals...)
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

func (c *specCheck) add(err error) {
	if err != nil && len(c.refusals) < maxRefusals {
		c.refusals = append(c.refusals, err)
	}
}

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

func (c *specCheck) networks(list []swarm.NetworkAttachmentConfig) {
	for i, n := range list {
		o := c.use("network", n.Target)
		list[i].Target = o.id
		if len(n.DriverOpts) > 0 {
			c.add(c.onlyAdmins("set driver options on network %s", n.Target))
		}
		// On a shared network an alias could take another stack's clients. Stack deploy always adds the service's short name.
		for _, alias := range n.Aliases {
			short := c.stack+"_"+alias == c.spec.Name && !strings.Contains(alias, ".") && !c.ofOtherStack(alias)
			if o.stack != c.stack && !short && !c.ownsName(c.stack, alias) {
				c.add(c.denied("use the alias %q on the shared network %s: begin it with %q", alias, o.name, c.stack+"_"))
			}
		}
	}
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

// files checks secrets and configs by id, as the managers read them.
func (c *specCheck) files(cs *swarm.ContainerSpec) {
	for _, s := range cs.Secrets {
		if s != nil {
			c.file("secret", s.SecretName, &s.SecretID)
		}
	}
	for _, s := range cs.Configs {
		if s != nil {
			c.file("config", s.ConfigName, &s.ConfigID)
		}
	}
}

// file checks one. A project may give only the name: it gets the id that was checked, unless the project itself declares the object.
func (c *specCheck) file(kind, name string, id *string) {
	if *id == "" && c.known != nil {
		*id = c.use(kind, name).id
	} else {
		c.use(kind, *id)
	}
}

func (c *specCheck) privileges(cs *swarm.ContainerSpec) {
	for _, name := range cs.CapabilityAdd {
		c.need("cap", strings.TrimPrefix(strings.ToUpper(name), "CAP_"))
	}
	onHost := slices.ContainsFunc(c.spec.TaskTemplate.Networks, func(n swarm.NetworkAttachmentConfig) bool { return n.Target == network.NetworkHost })
	for key := range cs.Sysctls {
		if onHost || !strings.HasPrefix(key, "net.") || strings.Contains(key, "/") {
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
	if s := p.Seccomp; s != nil && (s.Mode != "" && s.Mode != swarm.SeccompModeDefault || len(s.Profile) > 0) {
		c.need("security", "seccomp")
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

func (c *specCheck) hostResources(task *swarm.TaskSpec) {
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
			if p.PublishedPort != 0 && p.PublishMode != "" && p.PublishMode != swarm.PortConfigPublishModeIngress {
				c.need("host-port", fmt.Sprint(p.PublishedPort))
			}
		}
	}
}

func (c *specCheck) mount(m mount.Mount) {
	switch m.Type {
	case mount.TypeImage:
	case mount.TypeVolume:
		c.volume(m)
	case mount.TypeCluster:
		if !c.ownsName(c.stack, m.Source) {
			c.need("volume", m.Source)
		}
	case project.MountFiles: // see onlyAsFiles
	case mount.TypeBind:
		c.bind(m)
	case mount.TypeTmpfs:
		if o := m.TmpfsOptions; o != nil && slices.Contains(slices.Concat(o.Options...), "dev") {
			c.add(c.onlyAdmins("mount a tmpfs with the option dev"))
		}
	default:
		c.add(c.onlyAdmins("use mounts of type %q", m.Type))
	}
}

// bind allows the granted path itself and nothing below it: a container could put a link to anywhere there.
func (c *specCheck) bind(m mount.Mount) {
	var o mount.BindOptions
	if m.BindOptions != nil {
		o = *m.BindOptions
	}
	if o.Propagation == mount.PropagationShared || o.Propagation == mount.PropagationRShared {
		c.add(c.onlyAdmins("share mounts with the host (%s)", o.Propagation))
	}
	private := o.Propagation == "" || o.Propagation == mount.PropagationPrivate || o.Propagation == mount.PropagationRPrivate
	if m.ReadOnly && private && !o.ReadOnlyNonRecursive && !c.user.Granted("path", m.Source) {
		c.need("path-ro", m.Source)
		return
	}
	c.need("path", m.Source)
}

func (c *specCheck) volume(m mount.Mount) {
	if o := m.VolumeOptions; o != nil {
		c.add(c.checkLabels(c.stack, o.Labels))
		c.volumeDriver(o.DriverConfig)
	}
	if m.Source == "" || c.user.Granted("volume", m.Source) {
		return
	}
	name := strings.ReplaceAll(m.Source, "{{.Service.Name}}", c.spec.Name)
	if !c.ownsName(c.stack, name) {
		c.need("volume", m.Source)
		return
	}
	for _, other := range c.driverVolumes() { // a volume keeps the options that it was made with
		if mayBeEqual(name, other.Source) {
			c.volumeDriver(other.VolumeOptions.DriverConfig)
		}
	}
}

func (c *specCheck) volumeDriver(d *mount.Driver) {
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
	return a == b || aTemplate && strings.HasPrefix(b, a) || bTemplate && strings.HasPrefix(a, b)
}

// literalPrefix is what every expansion of a name begins with. A template can trim the white space before it.
func literalPrefix(name string) (prefix string, template bool) {
	prefix, _, template = strings.Cut(name, "{{")
	return strings.TrimSpace(prefix), template
}
