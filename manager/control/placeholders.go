package control

import (
	"encoding/json"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/placeholder"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// refusePlaceholder keeps clients from scaling or updating a placeholder, and from rolling a service back to its own. It has none of the
// service's command, variables and volumes.
func refusePlaceholder(rec *api.ServiceRecord) error {
	var spec swarm.ServiceSpec
	if err := json.Unmarshal(rec.SpecJson, &spec); err != nil {
		return err
	}
	if placeholder.Is(&spec) {
		return errkind.Invalid("service %s: this spec only reserves its name for a deploy (label %s), and cannot run: deploy its stack", rec.Name, placeholder.Label)
	}
	return nil
}

// replacePlaceholder is the write of a service's first real spec, which docker stack deploy sends as an update.
func replacePlaceholder(tx store.WriteTx, old *store.Service, spec *swarm.ServiceSpec, fromFile bool) (put *api.Change, warnings []string, _ error) {
	if err := resolveNetworks(tx, spec); err != nil {
		return nil, nil, err
	}
	return putSent(tx, nil, spec, &api.ServiceRecord{Id: old.Id, ForgetPrevious: true}, fromFile)
}
