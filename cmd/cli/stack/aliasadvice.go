// This file advises an alias for a container_name that other stacks cannot resolve. A deploy does not add it unasked, because a staging
// copy has the same container_name, and would take production's clients.

package stack

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/container"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// adviseAliases has advice for each service whose container_name is no name on one of its external networks.
func (s *Stack) adviseAliases(p *types.Project) {
	s.aliasAdvice = map[string]string{}
	for key := range sorted(s.Services) {
		service := p.Services[key]
		lacking := s.networksWithoutContainerName(service)
		if len(lacking) == 0 {
			continue
		}

		s.aliasAdvice[key] = fmt.Sprintf("other stacks cannot reach %s by its container_name %s. If they need that name, %s",
			s.Services[key].Name, service.ContainerName, aliasAdvice(service, lacking))
	}
}

func (d *Deployment) addAliasNotices() {
	for _, text := range sorted(d.stack.aliasAdvice) {
		if d.shows(text) {
			d.stack.notices = append(d.stack.notices, project.PlanNotice{Severity: project.Warns, Text: text})
		}
	}
}

// networksWithoutContainerName returns the keys of the external networks on which the container_name of a service does not resolve.
func (s *Stack) networksWithoutContainerName(service types.ServiceConfig) (keys []string) {
	if service.ContainerName == "" || service.NetworkMode != "" {
		return nil
	}

	isContainerName := func(name string) bool { return strings.EqualFold(name, service.ContainerName) }
	for key, settings := range sorted(service.Networks) {
		network := s.Networks[key]
		isShared := network.External && container.NetworkMode(network.Name).IsUserDefined()
		names := append([]string{service.Name, s.Services[service.Name].Name}, orZero(settings).Aliases...)
		if isShared && !slices.ContainsFunc(names, isContainerName) {
			keys = append(keys, key)
		}
	}
	return keys
}

// aliasAdvice says what to write into the file to make the container_name of a service an alias on some of its networks.
func aliasAdvice(service types.ServiceConfig, lacking []string) string {
	hasSettings := false
	for _, settings := range service.Networks {
		hasSettings = hasSettings || settings != nil
	}

	if hasSettings {
		var steps []string
		for _, key := range lacking {
			aliases := append(slices.Clone(orZero(service.Networks[key]).Aliases), service.ContainerName)
			steps = append(steps, fmt.Sprintf("under services.%s.networks.%s: %s", service.Name, key, printable.AliasesLine(aliases...)))
		}
		return "write " + strings.Join(steps, " and ")
	}

	// The file probably has a list of networks, which has no place for an alias, so the whole key is replaced.
	var entries []string
	for key := range sorted(service.Networks) {
		settings := ""
		if slices.Contains(lacking, key) {
			settings = printable.AliasesLine(service.ContainerName)
		}
		entries = append(entries, printable.YAMLName(key)+": {"+settings+"}")
	}
	return fmt.Sprintf("write under services.%s: networks: {%s}", service.Name, strings.Join(entries, ", "))
}
