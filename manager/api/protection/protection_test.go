package protection

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

// services reads "NAME WORD ...; ...". Each service mounts the volume pg, unless a word says "ro" or "unmounted". The other words are
// labels of that volume, as in "backup.to=t".
func services(text string) (specs []*swarm.ServiceSpec) {
	for service := range strings.SplitSeq(text, ";") {
		words := strings.Fields(service)
		if len(words) == 0 {
			continue
		}
		spec := &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: words[0], Labels: map[string]string{}}}
		spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{}
		if !slices.Contains(words, "unmounted") {
			spec.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeVolume, Source: "pg", ReadOnly: slices.Contains(words, "ro")}}
		}
		for _, word := range words {
			if label, value, ok := strings.Cut(word, "="); ok {
				spec.Labels["skein."+strings.Replace(label, ".", ".pg.", 1)] = value
			}
		}
		specs = append(specs, spec)
	}
	return specs
}

type row struct {
	name, before, after, untouched, history string
	want, warning                           string
}

func (r row) check(t *testing.T, decide func(Change) Decision) {
	change := Change{Before: services(r.before), After: services(r.after), Untouched: services(r.untouched)}
	decision := decide(change)
	for i, want := range services(r.want) {
		if got := decision.ApplyTo(change.After[i]); !maps.Equal(got.Labels, want.Labels) {
			t.Errorf("%s: service %s gets %v, want %v", r.name, got.Name, got.Labels, want.Labels)
		}
		if asked := services(r.after)[i]; !maps.Equal(change.After[i].Labels, asked.Labels) {
			t.Errorf("%s: the caller's spec of %s was changed", r.name, asked.Name)
		}
	}
	got := strings.Join(decision.Warnings(), "\n")
	if !strings.Contains(got, r.warning) || r.warning == "" && got != "" {
		t.Errorf("%s: the warnings are %q, want %q", r.name, got, r.warning)
	}
}

func TestDeploy(t *testing.T) {
	for _, r := range []row{
		{name: "a missing key", before: "db backup.to=t backup.keep=7", after: "db", want: "db backup.to=t backup.keep=7", warning: "skein.backup.pg.enabled=off on service db"},
		{name: "a file that weakens", before: "db backup.to=t backup.keep=90d", after: "db backup.to=t", want: "db backup.to=t"},
		{name: "off", before: "db backup.to=t", after: "db backup.enabled=off", want: "db backup.enabled=off"},
		{name: "off on another service", before: "db backup.to=t; web", after: "db; web backup.enabled=off", want: "db; web backup.enabled=off"},
		{name: "off, then no key", before: "db backup.enabled=off", after: "db", want: "db"},
		{name: "off for one of the two", before: "db backup.to=t standby.every=1m", after: "db backup.enabled=off", want: "db backup.enabled=off standby.every=1m", warning: "{standby: off}"},
		{name: "failover follows the file", before: "db standby.failover=30s", after: "db", want: "db standby.failover=off", warning: "automatic failover off"},
		{name: "a second deploy", before: "db standby.failover=off", after: "db", want: "db standby.failover=off", warning: "automatic failover off"},
		{name: "a rename", before: "db backup.to=t", after: "a ro; pg", want: "a; pg backup.to=t", warning: "on service pg"},
		{name: "moved by the file", before: "db backup.to=t; web", after: "db; web backup.to=u", want: "db; web backup.to=u"},
		{name: "the volume is given up", before: "db backup.to=t", after: "db unmounted", want: "db", warning: "are dropped"},
		{name: "another profile has it", before: "db backup.to=t; web", after: "web", untouched: "db backup.to=t", want: "web"},
		{name: "off beside another profile", before: "db backup.to=t; web", after: "web backup.enabled=off", untouched: "db backup.to=t", want: "web backup.enabled=off", warning: "deploy that service too"},
	} {
		r.check(t, Deploy)
	}
}

func TestRollBack(t *testing.T) {
	const stays, failoverOff = "keeps the current settings", "automatic failover of volume pg is off"
	for _, r := range []row{
		{name: "a dump that has the stack's keep", before: "db backup.dump=true", after: "db backup.to=t backup.keep=60d", want: "db backup.dump=true", warning: "never lowers"},
		{name: "a dump that had the stack's keep", before: "db backup.to=t backup.keep=7d", after: "db backup.dump=true", want: "db backup.to=t backup.keep=7d", warning: "never lowers"},
		{name: "nothing has changed", before: "db backup.to=t standby.failover=30s", after: "db backup.to=t standby.failover=30s", want: "db backup.to=t standby.failover=30s"},
		{name: "to before the policy", before: "db backup.to=t", after: "db", want: "db backup.to=t", warning: stays},
		{name: "to a revision with off", before: "db backup.to=t", after: "db backup.enabled=off", want: "db backup.to=t", warning: stays},
		{name: "another target", before: "db backup.to=u", after: "db backup.to=t", want: "db backup.to=u", warning: stays},
		{name: "a shorter keep", before: "db backup.to=t backup.keep=90d", after: "db backup.to=t", want: "db backup.to=t backup.keep=90d", warning: stays},
		{name: "a longer keep", before: "db backup.to=t backup.keep=7d", after: "db backup.to=t", want: "db backup.to=t"},
		{name: "a larger number", before: "db backup.to=t backup.keep=2", after: "db backup.to=t backup.keep=9", want: "db backup.to=t backup.keep=9"},
		{name: "an age and a number", before: "db backup.to=t backup.keep=2", after: "db backup.to=t backup.keep=90d", want: "db backup.to=t backup.keep=2", warning: stays},
		{name: "a schedule comes back", before: "db backup.to=t backup.schedule=off", after: "db backup.to=t", want: "db backup.to=t"},
		{name: "ended backups come back", before: "db backup.enabled=off", after: "db backup.to=t backup.keep=9", history: "db backup.enabled=off; db backup.to=t backup.keep=2", want: "db backup.to=t backup.keep=9"},
		{name: "with their last keep", before: "db", after: "db backup.to=t backup.keep=2", history: "db; db backup.to=t backup.keep=90d; db backup.to=t backup.keep=2", want: "db backup.to=t backup.keep=90d", warning: "keep: 90d"},

		{name: "failover was added", before: "db standby.failover=30s", after: "db", want: "db standby.failover=off", warning: failoverOff},
		{name: "failover was turned off", before: "db standby.every=1m", after: "db standby.every=1m standby.failover=30s", want: "db standby.every=1m", warning: failoverOff},
		{name: "failover was changed", before: "db standby.failover=60s", after: "db standby.failover=30s", want: "db standby.failover=60s"},
		{name: "an ended standby", before: "db", after: "db standby.failover=30s", want: "db standby.failover=off", warning: failoverOff},
		{name: "a removed stack", after: "db standby.failover=30s", want: "db standby.failover=30s"},

		{name: "a rename", before: "pg backup.to=t", after: "a ro; db", want: "a; db backup.to=t", warning: stays},
		{name: "a rename with a policy", before: "pg backup.to=u", after: "a; db backup.to=t", want: "a; db backup.to=u", warning: stays},
		{name: "the labels have moved", before: "db; web backup.to=t", after: "db backup.to=t backup.keep=1; web", want: "db; web backup.to=t", warning: stays},
		{name: "one of two carriers goes", before: "db backup.to=t backup.keep=9; web backup.to=t backup.keep=2", after: "web", want: "web backup.to=t backup.keep=9", warning: stays},
		{name: "a job has it", before: "db; job backup.to=t", after: "db backup.to=t backup.keep=1", untouched: "job backup.to=t", want: "db"},
		{name: "nobody mounts it", before: "db backup.to=t", after: "db unmounted", want: "db", warning: "are dropped"},
	} {
		r.check(t, func(c Change) Decision { return RollBack(c, slices.Values(services(r.history))) })
	}
}
