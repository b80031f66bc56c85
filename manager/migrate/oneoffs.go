package migrate

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/oneoff"
	"skein/manager/store"
)

// Releases up to 0.13.0 stored the job of "skein run --like" with the services of its stack. A rollback would run that command again.
var (
	revisionsWithoutOneOffs = documentStep("revisions-without-one-offs", deployRevisions, dropOneOffs)
	fallbacksWithoutOneOffs = documentStep("fallbacks-without-one-offs", "stack-fallbacks", dropOneOffs)
)

func dropOneOffs(_ store.ReadTx, _ string, revision fields) {
	services := get[map[string]fields](revision, "Services")
	stored := len(services)

	maps.DeleteFunc(services, func(_ string, service fields) bool { return oneoff.Is(get[*swarm.ServiceSpec](service, "Spec")) })
	if len(services) < stored {
		revision.set("Services", services)
	}
}
