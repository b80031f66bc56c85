package review

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/volumes"
)

// renamedStackDoubts finds the volumes that a stack leaves behind by getting a new name, as when its folder was renamed. A new stack
// counts as a removed one if it takes one of its hosts, and has the same keys for its volumes.
func (c *Change) renamedStackDoubts(catalog *volumes.Catalog) (doubts []doubt) {
	hosts := slices.DeleteFunc(routedHosts(c.Target), func(host string) bool { return host == route.AnyHost })
	if len(c.Former.Services) > 0 || len(hosts) == 0 {
		return nil
	}

	for _, stack := range ledger.Stacks.Names(c.Cluster, "") {
		if stack == c.Stack || !c.User.MayRead(stack) || len(ledger.ServicesOf(c.Cluster, stack)) > 0 {
			continue
		}

		last := ledger.LastDeployed(c.Cluster, stack)
		for _, host := range routedHosts(last) {
			if slices.Contains(hosts, host) {
				doubts = append(doubts, c.volumesLeftBy(catalog, stack, last, host)...)
				break
			}
		}
	}
	return doubts
}

func (c *Change) volumesLeftBy(catalog *volumes.Catalog, stack string, last ledger.Revision, host string) (doubts []doubt) {
	mounted := map[string]bool{}
	for _, spec := range c.targetSpecs() {
		for _, m := range ledger.MountsOfSpec(spec) {
			mounted[volume.StorageOf(m).CopyName()] = true
		}
	}

	seen := map[string]bool{}
	for _, name := range ledger.SortedKeys(last.Services) {
		for _, data := range catalog.FootprintOf(last.Services[name].Spec, "").Written {
			key, isOfStack := strings.CutPrefix(data.Name(), stack+"_")
			successor := c.Stack + "_" + key
			startsEmpty := mounted[successor] && len(catalog.Data(successor)) == 0
			if !isOfStack || !startsEmpty || mounted[data.Name()] || seen[key] {
				continue
			}

			seen[key] = true
			doubts = append(doubts, doubt{data: data, risk: project.Risk{
				Name: data.Name(),
				Cause: fmt.Sprintf("stack %s would serve %s from the new volume %s, while the removed stack %s has left its data in %s",
					c.Stack, host, successor, stack, data),
				Fix: fmt.Sprintf(`To keep that data, write "%s: {name: %s, external: true}" under volumes: see docs/guides/volumes.md#rename-a-volume-or-a-stack`,
					key, data.Name()),
			}})
		}
	}
	return doubts
}
