package stack

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
)

// This file makes the profiles that an env file enables one of the values that a checkout without that file keeps.

const profilesVariable = "COMPOSE_PROFILES"

func splitProfiles(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// profilesOfEnvFile returns what the folder's env files name, or if one is missing, what those of the deployed stack named.
func (s *Source) profilesOfEnvFile() []string {
	deployed := s.app.deployedFrom
	origin := deployed.Origins[profilesVariable]
	_, inEnvFile := s.vars[profilesVariable]
	switch {
	case inEnvFile, !s.isText() && !s.lacksEnvFile():
		if slices.Contains(s.askedOfShell, profilesVariable) && slices.Contains(s.in.Env, profilesVariable+"="+s.vars[profilesVariable]) {
			return nil // The file only passes on the shell's value.
		}
		return splitProfiles(s.vars[profilesVariable])
	case deployed.Outdated, origin == project.ValueFromShell, origin == project.ValueForOneDeploy:
		return nil
	}
	list, isRecorded := deployed.Values[profilesVariable]
	if !isRecorded && deployed.Origins == nil { // An older client did not record it, but a service with "env_file: .env" shows it.
		list = s.app.valuesOfEnvFile("", dotEnvName)[profilesVariable]
	}
	return onlyEnabled(splitProfiles(list), deployed.Profiles)
}

func onlyEnabled(profiles, enabled []string) []string {
	return slices.DeleteFunc(profiles, func(profile string) bool { return !slices.Contains(enabled, profile) })
}

// keepProfiles gives way to --profile and to the shell, as the env file itself would.
func (s *Source) keepProfiles() {
	isChosen := len(s.in.Profiles) > 0 || s.supplies(profilesVariable)
	if profiles := s.profilesOfEnvFile(); len(profiles) > 0 && !isChosen && s.reading.kept[profilesVariable] == "" {
		s.reading.kept[profilesVariable] = strings.Join(profiles, ",")
	}
}

func (s *Source) warnOfKeptProfiles(stack *Stack) {
	isRoutine := s.isText() || s.keepsFromEnvFile(profilesVariable)
	if list := s.reading.kept[profilesVariable]; list != "" && !isRoutine {
		stack.warnOfMissingValue(fmt.Sprintf("%s is not set here, so it keeps its deployed value %q: deploy with %[1]s= to enable no profile", profilesVariable, list), "services")
	}
}

func (s *Source) recordProfiles(source *project.Source) {
	_, isReferenced := source.Values[profilesVariable]
	profiles := onlyEnabled(s.profilesOfEnvFile(), source.Profiles)
	if isReferenced || len(profiles) == 0 {
		return
	}
	source.Values[profilesVariable] = strings.Join(profiles, ",")
	if source.Origins != nil {
		source.Origins[profilesVariable] = project.ValueFromFile
	}
}
