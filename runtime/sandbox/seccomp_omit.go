package sandbox

import (
	"reflect"

	"github.com/opencontainers/runtime-spec/specs-go"
)

// omitted stands for the default profile. CompileSeccomp refuses this action in every version, so no container runs without its filter.
const omitted specs.LinuxSeccompAction = "SKEIN_DEFAULT_PROFILE"

// OmitDefaultSeccomp returns s, or a copy without the default profile, which is most of an encoded spec. Another build of Skein may have
// another default.
func OmitDefaultSeccomp(s *specs.Spec) *specs.Spec {
	if !hasSeccompAndCaps(s) || !reflect.DeepEqual(s.Linux.Seccomp, DefaultSeccomp(s.Process.Capabilities.Bounding)) {
		return s
	}
	short, linux := *s, *s.Linux
	short.Linux, linux.Seccomp = &linux, &specs.LinuxSeccomp{DefaultAction: omitted}
	return &short
}

// RestoreDefaultSeccomp undoes OmitDefaultSeccomp in place.
func RestoreDefaultSeccomp(s *specs.Spec) {
	if hasSeccompAndCaps(s) && s.Linux.Seccomp.DefaultAction == omitted {
		s.Linux.Seccomp = DefaultSeccomp(s.Process.Capabilities.Bounding)
	}
}

func hasSeccompAndCaps(s *specs.Spec) bool {
	return s != nil && s.Linux != nil && s.Linux.Seccomp != nil && s.Process != nil && s.Process.Capabilities != nil
}
