package stack

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/errdefs"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// This file checks depends_on in place of compose-go, whose search for cycles follows every path and so takes exponential time.

// takeDependsOn removes depends_on from the services, and returns it by service. In a normalized tree it includes what links,
// volumes_from and network_mode imply.
func takeDependsOn(tree map[string]any) (map[string]types.DependsOnConfig, error) {
	taken := map[string]types.DependsOnConfig{}

	for key, value := range sorted(object(tree["services"])) {
		service := object(value)
		if service["depends_on"] == nil {
			continue
		}

		var dependsOn types.DependsOnConfig
		if err := loader.Transform(service["depends_on"], &dependsOn); err != nil {
			return nil, fmt.Errorf("services.%s.depends_on: %w", key, err)
		}
		taken[key] = dependsOn
		delete(service, "depends_on")
	}
	return taken, nil
}

func restoreDependsOn(p *types.Project, taken map[string]types.DependsOnConfig) {
	for _, services := range []types.Services{p.Services, p.DisabledServices} {
		for key, service := range services {
			service.DependsOn = taken[key]
			services[key] = service
		}
	}
}

// checkDependsOn refuses missing services and cycles, in the words of docker compose.
func checkDependsOn(p *types.Project) error {
	for key, service := range sorted(p.Services) {
		for other, dependency := range sorted(service.DependsOn) {
			_, isEnabled := p.Services[other]
			_, isDisabled := p.DisabledServices[other]
			_, isJob := p.Jobs[other]

			switch {
			case isEnabled, isDisabled && !dependency.Required:
			case isJob:
				return fmt.Errorf("service %q cannot depend on job %q: services can only depend on other services: %w", key, other, errdefs.ErrInvalid)
			default:
				return fmt.Errorf("service %q depends on undefined service %q: %w", key, other, errdefs.ErrInvalid)
			}
		}
	}

	if cycle := findDependencyCycle(p.Services); cycle != nil {
		return fmt.Errorf("dependency cycle detected: %s", strings.Join(cycle, " -> "))
	}
	return nil
}

// findDependencyCycle returns a path that ends where it begins, or nil. It visits each service once.
func findDependencyCycle(services types.Services) []string {
	var path []string
	isOnPath := map[string]bool{}
	isVisited := map[string]bool{}

	var visit func(key string) []string
	visit = func(key string) []string {
		if isOnPath[key] {
			return append(path[slices.Index(path, key):], key)
		}
		if isVisited[key] {
			return nil
		}

		isVisited[key] = true
		isOnPath[key] = true
		path = append(path, key)

		for other := range sorted(services[key].DependsOn) {
			if cycle := visit(other); cycle != nil {
				return cycle
			}
		}

		path = path[:len(path)-1]
		isOnPath[key] = false
		return nil
	}

	for key := range sorted(services) {
		if cycle := visit(key); cycle != nil {
			return cycle
		}
	}
	return nil
}
