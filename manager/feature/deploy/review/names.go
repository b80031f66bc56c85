package review

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/store"
)

// stackNames are the short names, such as "db", that the services of one stack have on their networks.
type stackNames struct {
	anywhere  map[string]bool
	byNetwork map[string][]string // by network id; a network without aliases has an entry too
}

// nameClash is a name that two stacks use, and that at least one of them has on a network they share.
type nameClash struct {
	name, networkID, otherStack string
	// ambiguous is set if both have it there, so that a third party gets the addresses of both.
	ambiguous bool
}

// NameClashes names the aliases that the stack has in common with another one on a shared network.
func NameClashes(c *Change, to Reader) {
	for _, clash := range nameClashes(namesByStack(c.Cluster.Services()), c.Stack) {
		network := c.Cluster.Network(clash.networkID)
		if network == nil {
			continue // a network of one node has no names of services
		}
		severity := project.Informs
		text := fmt.Sprintf("also a name in stack %s, which shares network %s. Each stack reaches its own", clash.otherStack, network.Name)
		if clash.ambiguous {
			severity = project.Warns
			text += ", but other containers there, such as a proxy, reach both: have those call a unique name, which you add on that network with aliases: [STACK-SERVICE]"
		}
		to.NoticeAbout(severity, fmt.Sprintf("%q", clash.name), text)
	}
}

func namesByStack(services []*store.Service) map[string]stackNames {
	stacks := map[string]stackNames{}
	for _, svc := range services {
		stack := svc.Spec.Labels[api.StackLabel]
		if stack == "" {
			continue
		}
		names, known := stacks[stack]
		if !known {
			names = stackNames{anywhere: map[string]bool{}, byNetwork: map[string][]string{}}
			stacks[stack] = names
		}
		for _, attachment := range svc.Spec.TaskTemplate.Networks {
			aliases := names.byNetwork[attachment.Target]
			for _, alias := range attachment.Aliases {
				alias = strings.ToLower(alias)
				names.anywhere[alias] = true
				aliases = append(aliases, alias)
			}
			names.byNetwork[attachment.Target] = aliases
		}
	}
	return stacks
}

// nameClashes returns the clashes of one stack. A proxy's network may carry a hundred apps that all have a "web", so each name is
// reported once for a network, with the stack that clashes worst.
func nameClashes(stacks map[string]stackNames, stack string) []nameClash {
	own := stacks[stack]
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(stacks)), func(name string) bool { return name == stack })
	var clashes []nameClash
	for _, networkID := range slices.Sorted(maps.Keys(own.byNetwork)) {
		worst := map[string]nameClash{}
		for _, other := range others {
			theirAliases, shared := stacks[other].byNetwork[networkID]
			if !shared {
				continue
			}
			for name := range stacks[other].anywhere {
				oursIsShared := slices.Contains(own.byNetwork[networkID], name)
				theirsIsShared := slices.Contains(theirAliases, name)
				if !own.anywhere[name] || !(oursIsShared || theirsIsShared) {
					continue
				}
				clash := nameClash{name: name, networkID: networkID, otherStack: other, ambiguous: oursIsShared && theirsIsShared}
				if earlier, found := worst[name]; !found || clash.ambiguous && !earlier.ambiguous {
					worst[name] = clash
				}
			}
		}
		for _, name := range slices.Sorted(maps.Keys(worst)) {
			clashes = append(clashes, worst[name])
		}
	}
	return clashes
}
