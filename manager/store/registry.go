package store

import (
	"skein/manager/api"
	"skein/runtime/errkind"
)

// The cluster's credentials for registries. The host is the record's id.

// MaxRegistries bounds the registries that the cluster has a credential for.
const MaxRegistries = 1000

const maxRegistryHost = 300 // bytes, with the port

// Registry is the cluster's credential for a registry.
type Registry = api.RegistryRecord

// putRegistry sets the credential for a registry.
func (s *state) putRegistry(r *api.RegistryRecord) error {
	old := s.registries.get(r.Host)
	switch {
	case s.level() < levelImages:
		return api.LevelTooLow("the cluster cannot keep credentials for registries yet: it is at feature level %d, this needs %d", s.level(), levelImages)
	case r.Host == "" || len(r.Host) > maxRegistryHost:
		return errkind.Invalid("registry %.100q: 1 to %d bytes are allowed", r.Host, maxRegistryHost)
	case len(r.Auth)+len(r.Username)+len(r.Helper) > maxRegistryAuth:
		return errkind.Invalid("registry %s: its credential has more than %d bytes", r.Host, maxRegistryAuth)
	case old == nil && s.registries.tree.Len() >= MaxRegistries:
		return errkind.Precondition("the cluster has credentials for %d registries, which is the limit: remove one that is not needed", MaxRegistries)
	}
	r.Meta = nextMeta(old.GetMeta(), s.version, s.time)
	s.registries.put(r.Host, r)
	s.changedObject(KindRegistry, r.Host)
	return nil
}

// deleteRegistry forgets a credential.
func (s *state) deleteRegistry(host string) error {
	if s.registries.get(host) == nil {
		return errkind.NotFound("the cluster has no credential for registry %.300s", host)
	}
	s.registries.del(host)
	s.changedObject(KindRegistry, host)
	return nil
}

// Registry is the credential for a registry, nil if there is none.
func (v view) Registry(host string) *Registry { return v.s.registries.get(host) }

// Registries lists all credentials, by host.
func (v view) Registries() []*Registry { return v.s.registries.all() }
