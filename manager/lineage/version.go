package lineage

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/route"
	"skein/manager/api/specdefault"
	"skein/manager/api/specfields"
	"skein/manager/revise"
)

// This file compares versions: what is left of a spec without the values that package revise keeps.

// VersionOf returns a digest of a spec without its settings and forced restarts; empty for nil. Defaults count as if they were written
// out, because "service update --replicas" sends them along. Routes count in their parsed form, since labels can spell one in many ways.
func VersionOf(spec *swarm.ServiceSpec) string {
	if spec == nil {
		return ""
	}
	return versionDigest(withParsedRoutes(*withoutSettings(spec)))
}

// MatchesStoredVersion reports whether a stored result of VersionOf is that of a spec. Up to 0.10.0 it covered routes as they were spelt.
// Up to 0.15.0 it left out "buffer-uploads: off", which was the default.
func MatchesStoredVersion(spec *swarm.ServiceSpec, version string) bool {
	if version == VersionOf(spec) || version == versionDigest(withoutSettings(spec)) {
		return true
	}

	plain := withParsedRoutes(*withoutSettings(spec))
	if parsed, hasRoutes := plain.Labels[route.Label]; hasRoutes {
		plain.Labels[route.Label] = strings.ReplaceAll(parsed, `,"StreamUploads":true`, "")
	}
	return version == versionDigest(plain)
}

// withParsedRoutes replaces the labels of routes by one that has their meaning. The result is only for comparing.
func withParsedRoutes(spec swarm.ServiceSpec) *swarm.ServiceSpec {
	if len(route.Of(spec.Labels)) == 0 {
		return &spec
	}

	// The flag --route numbers all routes, which can change their order.
	spec.Labels = route.Number(spec.Labels)
	parsed, _ := json.Marshal(route.OfSpec(&spec)) // plain data

	maps.DeleteFunc(spec.Labels, func(label, _ string) bool { return route.IsLabel(label) })
	spec.Labels[route.Label] = string(parsed)
	return &spec
}

func versionDigest(plain *swarm.ServiceSpec) string {
	tasks := specfields.Fingerprint(plain)

	rest := swarm.ServiceSpec{
		Mode:           plain.Mode,
		UpdateConfig:   new(specdefault.UpdateConfig(plain.UpdateConfig)),
		RollbackConfig: new(specdefault.UpdateConfig(plain.RollbackConfig)),
	}
	if len(plain.Labels) > 0 {
		rest.Labels = plain.Labels
	}
	if p := plain.TaskTemplate.Placement; p != nil && len(p.Constraints) > 0 {
		rest.TaskTemplate.Placement = &swarm.Placement{Constraints: p.Constraints}
	}
	return fmt.Sprintf("%.16x", sha256.Sum256(append(EncodeSpec(rest), tasks...)))
}

// TaskVersionOf is VersionOf for the parts of a spec that tasks are made of.
func TaskVersionOf(spec *swarm.ServiceSpec) string {
	return specfields.Fingerprint(withoutSettings(spec))
}

func withoutSettings(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	neutral := revise.SettingsOf(spec)
	for key := range neutral {
		neutral[key] = 1
	}
	plain := neutral.ApplyTo(revise.WithoutKeptLabels(spec))
	plain.TaskTemplate.ForceUpdate = 0
	return plain
}

// SameVersion reports whether two specs differ at most in settings and forced restarts.
func SameVersion(a, b *swarm.ServiceSpec) bool { return VersionOf(a) == VersionOf(b) }

// specComparison is SameVersion or sameApartFromAccess.
type specComparison func(a, b *swarm.ServiceSpec) bool

// sameApartFromAccess is SameVersion without passwords, allowlists and maintenance. Rollbacks keep those, and no task fails for them.
func sameApartFromAccess(a, b *swarm.ServiceSpec) bool {
	if a == nil || b == nil {
		return a == b
	}
	isAccess := func(label string) bool { return route.IsGate(label) || isMaintenance(label) }
	return SameVersion(withoutRouteOptions(*a, isAccess), withoutRouteOptions(*b, isAccess))
}

// onlyScales reports whether two specs differ at most in the number of replicas and the policies of volumes.
func onlyScales(from, to *swarm.ServiceSpec) bool {
	return SameVersion(from, to) && !ReplacesTasks(from, to)
}
