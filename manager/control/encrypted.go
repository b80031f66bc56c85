package control

import (
	"encoding/json"
	"strconv"

	"github.com/moby/moby/api/types/network"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// optEncrypted is docker's option of an overlay network whose packets are encrypted between nodes. It stands alone or with a truth value.
const optEncrypted = "encrypted"

// encryptedOption reads the option's value.
func encryptedOption(a at, value string) (bool, error) {
	if value == "" {
		return true, nil
	}
	on, err := strconv.ParseBool(value)
	if err != nil {
		return false, a.bad(value, "want no value, true or false")
	}
	return on, nil
}

// mayEncrypt refuses an encrypted ingress network.
func mayEncrypt(rec *api.NetworkRecord) error {
	if rec.Encrypted && rec.Ingress {
		return errkind.NotBuilt(`network %s: the routing mesh cannot be encrypted alone: leave the option out, and run "skein cluster set encryption=on"`, rec.Name)
	}
	return nil
}

// addEncrypted shows the option as it was asked for.
func addEncrypted(n *store.Network, out map[string]string) {
	if !n.Encrypted {
		return
	}
	var asked network.CreateRequest
	_ = json.Unmarshal(n.SpecJson, &asked) // it is our own
	out[optEncrypted] = asked.Options[optEncrypted]
}
