package control

import (
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
)

// CheckService refuses a spec that no cluster would take. It lets a client check a whole stack before it changes anything.
func CheckService(spec *swarm.ServiceSpec) error { return validateService(spec) }

// CheckNetwork does the same for an overlay network.
func CheckNetwork(req *network.CreateRequest) error {
	_, err := networkRecord(req)
	return err
}
