// This file repeats the --profile of a stack's last deploy, without the jobs and hooks of those profiles.

package stack

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/cronjob"
	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// profileKey is the key of a remembered profile in project.Source.Origins. No variable has such a name.
func profileKey(profile string) string { return "--profile=" + profile }

// rememberedProfiles returns those that --profile has last named. A client of 0.16.0 has marked none, so its flag was for one deploy.
func rememberedProfiles(record project.Record) (profiles []string) {
	deployed := orZero(record.Source)
	if deployed.Outdated || record.Purged {
		return nil
	}

	for _, profile := range deployed.Profiles {
		if deployed.Origins[profileKey(profile)] == project.ValueFromFlag && !slices.Contains(profiles, profile) {
			profiles = append(profiles, profile)
		}
	}
	return profiles
}

// recallProfiles repeats the remembered profiles, unless the flag or the shell chooses. It comes after the env files are chosen.
func (s *Source) recallProfiles(record project.Record) error {
	profiles := rememberedProfiles(record)
	if len(profiles) == 0 || len(s.in.Profiles) > 0 || s.in.Reader == readerDocker {
		return nil
	}

	shell := types.NewMapping(s.in.Env)
	chosen, inShell := shell[profilesVariable]
	switch {
	case !inShell:
	case s.isText():
		// The web UI fills its box with the deployed profiles, so only one that is taken out there is forgotten.
		profiles = onlyEnabled(profiles, splitProfiles(chosen))
	case chosen == "":
		profiles = nil
	default:
		if _, err := s.folderEnvironment(true); err != nil {
			return err
		}
		// With direnv, the shell has all of .env, and nobody has chosen anything.
		if !s.isCopyOfEnvFile(profilesVariable, shell) {
			profiles = nil
		}
	}

	s.in.repeated.profiles = profiles
	return nil
}

// askedProfiles returns those that are enabled with their jobs and hooks. env has the variables that the files are read with.
func (s *Source) askedProfiles(env types.Mapping) []string {
	asked := slices.Clone(s.in.Profiles)
	if len(asked) == 0 {
		asked = splitProfiles(env[profilesVariable])
	}

	if s.isText() { // Its box also lists the profiles that are only remembered.
		ofEnvFile := s.profilesOfEnvFile()
		asked = slices.DeleteFunc(asked, func(profile string) bool {
			return slices.Contains(s.in.repeated.profiles, profile) && !slices.Contains(ofEnvFile, profile)
		})
	}
	if s.preview != nil {
		asked = append(asked, previewProfile)
	}
	return asked
}

// enabledProfiles adds the remembered profiles to askedProfiles.
func (s *Source) enabledProfiles(env types.Mapping) []string {
	enabled := s.askedProfiles(env)
	for _, profile := range s.in.repeated.profiles {
		if !slices.Contains(enabled, profile) {
			enabled = append(enabled, profile)
		}
	}
	return enabled
}

// disableRememberedJobs keeps "--profile seed" from seeding again in each later deploy.
func (s *Source) disableRememberedJobs(p *types.Project, asked []string) {
	unasked := map[string]bool{}
	for key, service := range p.Services {
		if !service.HasProfile(asked) && s.runsOnce(p, service) {
			unasked[key] = true
		}
	}

	// A worker that requires its migration must not start without it.
	var keepRequired func(key string)
	keepRequired = func(key string) {
		for other, dependency := range p.Services[key].DependsOn {
			if dependency.Required && unasked[other] {
				delete(unasked, other)
				keepRequired(other)
			}
		}
	}
	for key := range p.Services {
		if !unasked[key] {
			keepRequired(key)
		}
	}

	for key := range unasked {
		p.DisabledServices[key] = p.Services[key]
		delete(p.Services, key)
	}
}

// runsOnce reports whether a service is a hook, a job without a schedule, or one of the scripts that stand for jobs in Compose.
func (s *Source) runsOnce(p *types.Project, service types.ServiceConfig) bool {
	if service.Provider != nil {
		return false
	}

	// The remarks of this conversion are dropped with its stack. They come again if the service stays.
	spec := (&converter{stack: s.newStack(p.Name), project: p, ServiceConfig: service}).spec()
	if cronjob.Is(spec) {
		return false
	}
	if variables.RunsOnce(spec) || orZero(spec.TaskTemplate.RestartPolicy).Condition == swarm.RestartPolicyConditionNone {
		return true
	}

	for _, other := range p.Services {
		if other.DependsOn[service.Name].Condition == project.Completed {
			return true
		}
	}
	return false
}

// recordRememberedProfiles marks the profiles that the next deploy repeats.
func (s *Source) recordRememberedProfiles(source *project.Source) {
	for _, profile := range slices.Concat(s.in.Profiles, s.in.repeated.profiles) {
		if strings.TrimSpace(profile) != "" {
			source.Origins[profileKey(profile)] = project.ValueFromFlag
		}
	}
}
