package oom

import (
	"cmp"
	"maps"
	"slices"

	"skein/agent/engine/kernel"
	"skein/agent/engine/record"
	"skein/agent/engine/stats"
	"skein/manager/api"
	"skein/manager/api/checkup"
)

const (
	listedUsers  = 3
	serviceLabel = "com.docker.swarm.service.name"
)

// Users measures the running containers. Given a stack, it names only that stack's services, and adds up the rest.
func (s *Service) Users(stack string) checkup.MemoryUsers {
	var measured checkup.MemoryUsers
	for _, c := range s.cfg.Containers.All() {
		r := c.Record()
		if !r.State.Active() {
			continue
		}
		if meter, runs := stats.NewMeter(r.State.Pid); runs && kernel.ContainerGroup(r.ID, r.State.Pid) != "" {
			_, bytes := meter.Usage()
			measured = append(measured, checkup.MemoryUser{Name: userName(r, stack), Containers: 1, Bytes: bytes})
		}
	}
	return largest(measured)
}

func userName(r record.Container, stack string) string {
	if stack != "" && r.Config.Labels[api.StackLabel] != stack {
		return "other apps"
	}
	return cmp.Or(r.Config.Labels[serviceLabel], r.Name)
}

// largest adds up the users that have the same name.
func largest(measured checkup.MemoryUsers) checkup.MemoryUsers {
	byName := map[string]checkup.MemoryUser{}
	for _, user := range measured {
		user.Containers += byName[user.Name].Containers
		user.Bytes += byName[user.Name].Bytes
		byName[user.Name] = user
	}

	users := slices.SortedFunc(maps.Values(byName), func(a, b checkup.MemoryUser) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name))
	})
	return users[:min(len(users), listedUsers)]
}
