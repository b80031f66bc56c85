package volume

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
)

// This file finds the servers that keep queues or keys to themselves. A client of one replica does not see what was sent to another.

// BrokerOf returns a broker or a Redis as a Server without a Directory. It is for containers in which ServerOf finds none.
func BrokerOf(container *swarm.ContainerSpec) (_ Server, found bool) {
	known, _ := knowndb.OfImage(container.Image)
	command := slices.Concat(container.Command, container.Args)
	s := Server{Product: known.Name, Role: roleOf(command), Command: command}

	for _, m := range container.Mounts {
		if isDataMount(m) {
			s.Storage = StorageOf(m)
		}
	}
	hasData := s.Storage.Kind != StorageNone

	// Their images also have tools, such as consumers and benchmarks, which may well have replicas.
	runsServer := s.Role == RoleServer || s.Role == RoleScript && serverWords.MatchString(strings.Join(command, " "))

	switch {
	case known.Name == knowndb.Redis:
		s.IsCache = true
		s.FollowsPrimary = followsPrimary(container)
		return s, runsServer
	case known.Name == knowndb.NATS:
		return s, hasData // Its replicas are commonly a cluster, and keep nothing.
	}
	return s, known.Kind == knowndb.Broker && (runsServer || hasData)
}

var (
	serverWords = regexp.MustCompile(`\b(redis-server|valkey-server|rabbitmq-server|kafka-server-start|pulsar standalone)\b`)
	// followerOptions does not match "--replicaof no one".
	followerOptions = regexp.MustCompile(`--(replicaof|slaveof)\s+["']?\S+\s+["']?[\d$]`)
)

// isDataMount leaves out a configuration that was bound without :ro.
func isDataMount(m mount.Mount) bool {
	return MayKeepWrites(m) && !isConfigFile(m.Target) && !strings.HasPrefix(path.Clean(m.Target), "/etc/")
}

// followsPrimary reads the options of a Redis, also in a script or a variable such as REDIS_EXTRA_FLAGS, and Bitnami's variable.
func followsPrimary(container *swarm.ContainerSpec) bool {
	for _, name := range []string{"REDIS_REPLICATION_MODE", "VALKEY_REPLICATION_MODE"} {
		if mode := variableIn(container.Env, name); mode == "slave" || mode == "replica" {
			return true
		}
	}
	return followerOptions.MatchString(strings.Join(slices.Concat(container.Command, container.Args, container.Env), " "))
}
