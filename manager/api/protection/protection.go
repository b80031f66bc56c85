// Package protection decides what becomes of the backup and standby policies of volumes when services change. A policy is stored as
// labels of one service, but it belongs to the volume: no rollback lowers it, and a deploy ends it only if the file says so.
// The passwords and allowlists of routes are kept likewise: see gates.go.
//
// Deploy and RollBack are pure functions. Managers apply them through package revise.
package protection

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// Change is what is about to happen to the services of one stack.
type Change struct {
	// Before are the services as they are.
	Before []*swarm.ServiceSpec
	// After are the services that remain or are created, as far as their labels may be written.
	After []*swarm.ServiceSpec
	// Untouched are the other services that remain.
	Untouched []*swarm.ServiceSpec
	// FormerRoutes count as routes of Before, where that has none for their address. An unfinished deploy may have removed them.
	FormerRoutes Routes
}

// Decision says which policies the services of Change.After get.
type Decision struct {
	byService   map[string]policies
	routeLabels map[string]map[string]string // by service
	// Opened tells a person which routes lose a password or an allowlist.
	Opened []string
	// Kept tells a person which policies differ from what was asked for, and Lost which ones end although nobody has asked for that.
	Kept, Lost []string
}

// ApplyTo returns a spec with the policies and gates that were decided for its service. If it has them already, the result is spec itself.
func (d Decision) ApplyTo(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	if spec == nil {
		return nil
	}
	if labels, decided := d.routeLabels[spec.Name]; decided {
		spec = WithRouteLabels(spec, labels)
	}
	decided, ok := d.byService[spec.Name]
	if !ok || maps.Equal(decided.labels(), Labels(spec)) {
		return spec
	}
	result := Without(spec)
	maps.Copy(result.Labels, decided.labels())
	return result
}

// Warnings returns all that a person should be told.
func (d Decision) Warnings() []string { return slices.Concat(d.Opened, d.Kept, d.Lost) }

func newDecision(c Change) Decision {
	d := Decision{byService: map[string]policies{}}
	for _, spec := range c.After {
		d.byService[spec.Name] = policiesOf(spec)
	}
	return d
}

// Labels returns the labels of a spec that hold or end policies.
func Labels(spec *swarm.ServiceSpec) map[string]string { return policiesOf(spec).labels() }

// IsPolicy reports whether a label is one of those.
func IsPolicy(label string) bool {
	_, _, ours := splitLabel(label)
	return ours
}

// Without returns a copy of a spec that has none of those labels. It shares all else with spec.
func Without(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	result := *spec
	result.Labels = map[string]string{}
	for label, value := range spec.Labels {
		if !IsPolicy(label) {
			result.Labels[label] = value
		}
	}
	return &result
}

// subject is what a policy is about: the backups of a volume, or its standby copy.
type subject struct {
	group  string // backup.Label or volume.LabelStandby
	volume string
}

func (s subject) label(key string) string { return s.group + "." + s.volume + "." + key }

func (s subject) isStandby() bool { return s.group == volume.LabelStandby }

// noun names the subject in a message.
func (s subject) noun() string {
	if s.isStandby() {
		return "standby copy"
	}
	return "backups"
}

func splitLabel(label string) (s subject, key string, ok bool) {
	for _, group := range []string{backup.Label, volume.LabelStandby} {
		if name, key, ok := volume.SplitLabel(label, group); ok {
			return subject{group, name}, key, true
		}
	}
	return subject{}, "", false
}

// policy has the values of one subject's labels by their keys.
type policy map[string]string

// protects reports whether there is a policy, and not just the label that ends one.
func (p policy) protects() bool { return len(p) > 0 && p[volume.KeyEnabled] == "" }

const keyFailover = "failover"

func (p policy) failsOver() bool { return p[keyFailover] != "" && p[keyFailover] != "off" }

// policies are those of one service.
type policies map[subject]policy

func policiesOf(spec *swarm.ServiceSpec) policies {
	found := policies{}
	if spec == nil {
		return found
	}
	for label, value := range spec.Labels {
		s, key, ours := splitLabel(label)
		if !ours {
			continue
		}
		if found[s] == nil {
			found[s] = policy{}
		}
		found[s][key] = value
	}
	return found
}

func (ps policies) labels() map[string]string {
	labels := map[string]string{}
	for s, p := range ps {
		for key, value := range p {
			labels[s.label(key)] = value
		}
	}
	return labels
}

// carrier is a service with its policy for one subject.
type carrier struct {
	service string
	policy  policy
}

// carriersOf returns the services that protect each subject, in the order of their names.
func carriersOf(specs []*swarm.ServiceSpec) map[subject][]carrier {
	carriers := map[subject][]carrier{}
	for _, spec := range sortedByName(specs) {
		for s, p := range policiesOf(spec) {
			if p.protects() {
				carriers[s] = append(carriers[s], carrier{spec.Name, p})
			}
		}
	}
	return carriers
}

func sortedSubjects(carriers map[subject][]carrier) []subject {
	return slices.SortedFunc(maps.Keys(carriers), func(a, b subject) int {
		return cmp.Or(strings.Compare(a.volume, b.volume), strings.Compare(a.group, b.group))
	})
}

func sortedByName(specs []*swarm.ServiceSpec) []*swarm.ServiceSpec {
	return slices.SortedFunc(slices.Values(specs), func(a, b *swarm.ServiceSpec) int { return strings.Compare(a.Name, b.Name) })
}

// usersOf returns the services that could carry a policy for a volume. Those that keep running and write to it come first.
func usersOf(specs []*swarm.ServiceSpec, name string) []string {
	var owners, others []string
	for _, spec := range sortedByName(specs) {
		if !volume.HasLocal(spec, name) {
			continue
		}
		writes := slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Mounts, func(m mount.Mount) bool { return m.Source == name && !m.ReadOnly })
		keepsRunning := spec.Mode.ReplicatedJob == nil && spec.Mode.GlobalJob == nil && spec.Labels[project.LabelHook] == ""
		if writes && keepsRunning {
			owners = append(owners, spec.Name)
		} else {
			others = append(others, spec.Name)
		}
	}
	return append(owners, others...)
}

// stillAmong returns the carriers that are among the users of their volume.
func stillAmong(carriers []carrier, users []string) []carrier {
	return slices.DeleteFunc(slices.Clone(carriers), func(c carrier) bool { return !slices.Contains(users, c.service) })
}
