package stack

import (
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"skein/manager/api/project"
)

// isMaskingHook reports whether a service may run only in previews: it has "hook: mask", or it is a hook of the previews' profile.
// If the user has named another of its profiles, such a hook is meant for that environment too.
func isMaskingHook(service types.ServiceConfig, enabledProfiles []string) bool {
	hook := orZero(service.Deploy).Labels[project.LabelHook]
	if value, ok := object(service.Extensions[extension])["hook"].(string); ok {
		hook = value
	}
	isNamed := func(profile string) bool {
		return profile != previewProfile && slices.Contains(enabledProfiles, profile)
	}
	onlyForPreviews := slices.Contains(service.Profiles, previewProfile) && !slices.ContainsFunc(service.Profiles, isNamed)
	return hook == project.HookMask || hook != "" && onlyForPreviews
}

// confineMaskingHooks returns the keys of the project's masking hooks, and disables them unless it is a preview.
func (s *Source) confineMaskingHooks(p *types.Project) ([]string, error) {
	var hooks []string
	for key, service := range sorted(p.AllServices()) {
		if isMaskingHook(service, p.Profiles) {
			hooks = append(hooks, key)
		}
	}
	if s.preview != nil || hooks == nil {
		return hooks, nil
	}
	// This is an easy slip for --preview. Leaving the hook out would still deploy the branch to production.
	if slices.Contains(p.Profiles, previewProfile) {
		return nil, fmt.Errorf("%sthis masking hook runs only in previews: use --preview NAME, or take %q out of --profile and COMPOSE_PROFILES",
			s.newStack(p.Name).place("services", hooks[0]), previewProfile)
	}
	for _, key := range hooks {
		if service, enabled := p.Services[key]; enabled {
			p.DisabledServices[key] = service
			delete(p.Services, key)
		}
	}
	return hooks, nil
}
