package dockerapi

import (
	"encoding/json"
	"net/http"
	"time"

	"github.com/moby/moby/api/types/registry"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// ClusterRegistry is a registry that the cluster has a credential for. The secret is in no answer.
type ClusterRegistry struct {
	Host          string
	Username      string `json:",omitempty"`
	Helper        string `json:",omitempty"` // managers ask docker-credential-HELPER
	CloudIdentity bool   `json:",omitempty"` // they, or it, may ask the cloud's metadata address who their machine is
	UpdatedAt     time.Time
}

// ClusterLogin gives the cluster a credential: a password or a key of the registry's cloud, the name of a credential helper, or the identity of the
// managers' machines in the cloud.
type ClusterLogin struct {
	Host, Username, Password string
	Helper                   string
	CloudIdentity            bool
}

func (h *handlers) clusterRegistryList(w http.ResponseWriter, r *http.Request) error {
	ctl, err := h.control(r.Context())
	if err != nil {
		return err
	}
	list, err := ctl.ListRegistries(r.Context(), &api.Empty{})
	if err != nil {
		return err
	}
	out := make([]ClusterRegistry, 0, len(list.GetRegistries()))
	for _, e := range list.GetRegistries() {
		out = append(out, ClusterRegistry{Host: e.Host, Username: e.Username, Helper: e.Helper, CloudIdentity: e.CloudIdentity, UpdatedAt: time.Unix(0, e.Meta.GetUpdated()).UTC()})
	}
	return writeJSON(w, http.StatusOK, out)
}

// clusterLogin keeps a password only when the registry takes it.
func (h *handlers) clusterLogin(w http.ResponseWriter, r *http.Request) error {
	var req ClusterLogin
	if err := readJSON(w, r, &req); err != nil {
		return err
	}
	ctl, err := h.control(r.Context())
	if err != nil {
		return err
	}
	rec := &api.RegistryRecord{Host: req.Host, Helper: req.Helper, CloudIdentity: req.CloudIdentity}
	if req.Helper == "" && !req.CloudIdentity {
		if req.Host == "" || req.Username == "" || req.Password == "" {
			return errkind.Invalid("log in to a registry: want its host, a user name and a password, or a credential helper")
		}
		if !api.IsCloudKey(req.Host, req.Username) { // those the managers try
			// The identity token that some registries give for the password ends some day: the password is kept.
			if _, err := h.Registries.Login(r.Context(), registry.AuthConfig{ServerAddress: req.Host, Username: req.Username, Password: req.Password}); err != nil {
				return err
			}
		}
		if rec.Auth, err = json.Marshal(registry.AuthConfig{Username: req.Username, Password: req.Password}); err != nil {
			return err
		}
	}
	if _, err := ctl.SetRegistry(r.Context(), rec); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (h *handlers) clusterLogout(w http.ResponseWriter, r *http.Request) error {
	host, err := pathRef(r, "host")
	if err != nil {
		return err
	}
	ctl, err := h.control(r.Context())
	if err != nil {
		return err
	}
	if _, err := ctl.RemoveRegistry(r.Context(), &api.GetRequest{Ref: host}); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
