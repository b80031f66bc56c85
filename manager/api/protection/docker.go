package protection

import (
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/volume"
)

// This file rebuilds the Change of a docker stack deploy, which has written its services one by one.

// Mentioned names the policies that a spec holds or ends, each as the common beginning of its labels.
func Mentioned(spec *swarm.ServiceSpec) (prefixes []string) {
	for s := range policiesOf(spec) {
		prefixes = append(prefixes, s.label(""))
	}
	slices.Sort(prefixes)
	return prefixes
}

// AsSent returns a stored spec without the policies that were kept for it, given those that its file has Mentioned.
func AsSent(stored *swarm.ServiceSpec, mentioned []string) *swarm.ServiceSpec {
	sent := policiesOf(stored)
	maps.DeleteFunc(sent, func(s subject, p policy) bool {
		// A kept policy never has automatic failover, so somebody has set such a one by hand since.
		return !slices.Contains(mentioned, s.label("")) && !p.failsOver()
	})
	result := Without(stored)
	maps.Copy(result.Labels, sent.labels())
	return result
}

// Orphaned returns a stand-in for a service that had these labels, with the policies of the volumes that it no longer mounts. now is nil
// if the service is gone.
func Orphaned(service string, labels map[string]string, now *swarm.ServiceSpec) *swarm.ServiceSpec {
	standIn := &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: service, Labels: labels}}
	orphaned := policiesOf(standIn)
	maps.DeleteFunc(orphaned, func(s subject, _ policy) bool { return now != nil && volume.HasLocal(now, s.volume) })
	standIn.Labels = orphaned.labels()
	return standIn
}
