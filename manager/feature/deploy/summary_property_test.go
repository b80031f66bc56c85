package deploy

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/redact"
	"skein/manager/api/route"
	"skein/manager/api/specfields"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/lineage"
)

// listItem is an entry of a list. Its number has four digits, and is in its key and in all its values, so a text that names it has the number.
type listItem struct{ number, version int }

func (i listItem) value() string { return fmt.Sprintf("v%d-%d", i.number, i.version) }

// randomLists says how each list gets an item, and what plans call the list.
var randomLists = []struct {
	name     string
	hasValue bool // beside its key
	add      func(*swarm.ServiceSpec, *swarm.ContainerSpec, listItem)
}{
	{"routes", true, func(s *swarm.ServiceSpec, _ *swarm.ContainerSpec, i listItem) {
		number := route.Numbered(s.Labels).Free()
		s.Labels[route.Key(number, "host")] = fmt.Sprintf("h%d.test", i.number)
		s.Labels[route.Key(number, "port")] = fmt.Sprint(80 + i.version)
	}},
	{"environment", true, func(_ *swarm.ServiceSpec, c *swarm.ContainerSpec, i listItem) {
		c.Env = append(c.Env, fmt.Sprintf("V%d=%s", i.number, i.value()))
	}},
	{"volumes", true, func(_ *swarm.ServiceSpec, c *swarm.ContainerSpec, i listItem) {
		c.Mounts = append(c.Mounts, mount.Mount{Type: mount.TypeVolume, Source: i.value(), Target: fmt.Sprint("/", i.number)})
	}},
	{"ports", true, func(s *swarm.ServiceSpec, _ *swarm.ContainerSpec, i listItem) {
		s.EndpointSpec.Ports = append(s.EndpointSpec.Ports, swarm.PortConfig{PublishedPort: uint32(i.number), TargetPort: uint32(80 + i.version)})
	}},
	{"extra_hosts", true, func(_ *swarm.ServiceSpec, c *swarm.ContainerSpec, i listItem) {
		c.Hosts = append(c.Hosts, fmt.Sprintf("10.0.0.%d h%d", i.version, i.number))
	}},
	{"dns", false, func(_ *swarm.ServiceSpec, c *swarm.ContainerSpec, i listItem) {
		c.DNSConfig.Nameservers = append(c.DNSConfig.Nameservers, netip.MustParseAddr(fmt.Sprint("fd00::", i.number)))
	}},
	{"dns_search", false, func(_ *swarm.ServiceSpec, c *swarm.ContainerSpec, i listItem) {
		c.DNSConfig.Search = append(c.DNSConfig.Search, i.value())
	}},
	{"secrets", false, func(_ *swarm.ServiceSpec, c *swarm.ContainerSpec, i listItem) {
		c.Secrets = append(c.Secrets, &swarm.SecretReference{SecretName: i.value(), File: &swarm.SecretReferenceFileTarget{Name: i.value()}})
	}},
	{"placement.constraints", true, func(s *swarm.ServiceSpec, _ *swarm.ContainerSpec, i listItem) {
		p := s.TaskTemplate.Placement
		p.Constraints = append(p.Constraints, fmt.Sprintf("node.labels.l%d==%s", i.number, i.value()))
	}},
	{"placement.preferences", false, func(s *swarm.ServiceSpec, _ *swarm.ContainerSpec, i listItem) {
		p := s.TaskTemplate.Placement
		p.Preferences = append(p.Preferences, swarm.PlacementPreference{Spread: &swarm.SpreadOver{SpreadDescriptor: i.value()}})
	}},
}

func revisionWithLists(lists [][]listItem) ledger.Revision {
	c := &swarm.ContainerSpec{DNSConfig: &swarm.DNSConfig{}}
	spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: c, Placement: &swarm.Placement{}}, EndpointSpec: &swarm.EndpointSpec{}}
	spec.Labels = map[string]string{}
	for i, items := range lists {
		for _, item := range items {
			randomLists[i].add(spec, c, item)
		}
	}
	return ledger.Revision{Services: map[string]ledger.Service{"web": {Spec: spec}}}
}

// editAtRandom returns a copy of a list after a few edits.
func editAtRandom(r *rand.Rand, items []listItem, hasValue bool, newItem func() listItem) []listItem {
	items = slices.Clone(items)
	for range 1 + r.IntN(3) {
		switch at := r.IntN(len(items) + 1); {
		case at == len(items) || r.IntN(4) == 0:
			items = slices.Insert(items, at, newItem())
		case r.IntN(3) == 0:
			items = slices.Delete(items, at, at+1)
		case hasValue && r.IntN(2) == 0:
			items[at].version++
		default:
			r.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
		}
	}
	return items
}

// numbersInBoth returns those of the items that the other list has too, in their order.
func numbersInBoth(items, other []listItem) (numbers []int) {
	for _, item := range items {
		if slices.ContainsFunc(other, func(o listItem) bool { return o.number == item.number }) {
			numbers = append(numbers, item.number)
		}
	}
	return numbers
}

func hasSameItems(items, other []listItem) bool {
	return len(items) == len(other) && !slices.ContainsFunc(items, func(i listItem) bool { return !slices.Contains(other, i) })
}

func TestAPlanNamesExactlyTheEntriesThatChange(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		last := 1000
		newItem := func() listItem {
			last++
			return listItem{number: last}
		}
		before, after := make([][]listItem, len(randomLists)), make([][]listItem, len(randomLists))
		for i, list := range randomLists {
			for range r.IntN(5) {
				before[i] = append(before[i], newItem())
			}
			after[i] = before[i]
			if r.IntN(4) == 0 {
				after[i] = editAtRandom(r, before[i], list.hasValue, newItem)
			}
		}
		from, to := revisionWithLists(before), revisionWithLists(after)

		was, is := from.Services["web"].Spec, to.Services["web"].Spec
		if got := specfields.Diff(specfields.Of(was), specfields.Of(is)).ReplacesTasks(); got != lineage.ReplacesTasks(was, is) {
			t.Errorf("seed %d: ReplacesTasks is %v, unlike the fingerprints", seed, got)
		}

		// A new image makes it an update even if only the order of variables differs.
		is.TaskTemplate.ContainerSpec.Image = "new"
		changes := ledger.Compare(from, to)
		plan.Summarize(changes, from, to, nil, &redact.Values{})
		summary, verbose := strings.Join(changes[0].Summary, "; "), fmt.Sprint(changes[0].Fields)

		for i, list := range randomLists {
			isReordered := !slices.Equal(numbersInBoth(before[i], after[i]), numbersInBoth(after[i], before[i]))
			if list.name == "ports" || list.name == "secrets" { // A deploy sorts these, so an edit may move an entry.
				isReordered = isReordered && hasSameItems(before[i], after[i])
			}
			if slices.Contains(changes[0].Summary, "order of "+list.name+" changed") != isReordered {
				t.Errorf("seed %d: %s in another order: %v, but the plan says: %s", seed, list.name, isReordered, summary)
			}
			for _, item := range slices.Concat(before[i], after[i]) {
				stays := slices.Contains(before[i], item) && slices.Contains(after[i], item)
				number := fmt.Sprint(item.number)
				if strings.Contains(summary, number) == stays || stays && strings.Contains(verbose, number) {
					t.Errorf("seed %d: %s %s stays: %v, but the plan says: %s\n%s", seed, list.name, number, stays, summary, verbose)
				}
			}
		}

		paths := map[string]bool{}
		for _, f := range changes[0].Fields {
			paths[f.Path] = true
		}
		if len(paths) != len(changes[0].Fields) {
			t.Errorf("seed %d: a path occurs twice: %s", seed, verbose)
		}
	}
}

func TestWhichOrdersOfVariablesAreAnUpdate(t *testing.T) {
	for _, test := range []struct {
		name, before, after string
		want                bool
	}{
		{"the same values", "A=1 B=2", "B=2 A=1", false},
		{"a repeated one ends with another value", "A=1 A=2", "A=2 A=1", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			specWith := func(env string) *swarm.ServiceSpec {
				return &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Env: strings.Fields(env)}}}
			}
			if got := !ledger.SameSpec(specWith(test.before), specWith(test.after)); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
