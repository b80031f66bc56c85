package dockerapi

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"skein/runtime/errkind"

	"github.com/containerd/platforms"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Registries is what the node does with registries but pull.
type Registries interface {
	// Push sends ref, or without tag and digest all local tags of the repository. platform chooses one manifest of an index.
	Push(ctx context.Context, ref string, auth *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error
	// Login asks the registry whether it takes the credential. It returns the identity token that replaces the password, if there is one.
	Login(ctx context.Context, auth registry.AuthConfig) (identityToken string, err error)
}

func (h *handlers) registryRoutes() []route {
	if h.Registries == nil {
		return nil
	}
	return []route{{"POST /auth", h.login}}
}

func (h *handlers) login(w http.ResponseWriter, r *http.Request) error {
	var auth registry.AuthConfig
	if err := readJSON(w, r, &auth); err != nil {
		return err
	}
	token, err := h.Registries.Login(r.Context(), auth)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, registry.AuthResponse{Status: "Login Succeeded", IdentityToken: token})
}

func (h *handlers) imagePush(w http.ResponseWriter, r *http.Request) error {
	if h.Registries == nil {
		return errkind.NotBuilt("pushing an image is not built yet in Skein")
	}
	name, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	if tag := r.URL.Query().Get("tag"); tag != "" {
		if name, err = pullRef(name, tag); err != nil {
			return err
		}
	}
	if _, err := reference.ParseNormalizedNamed(name); err != nil {
		return errkind.Invalid("invalid reference format: %q: %v", name, err)
	}
	platform, err := platformQuery(r, "platform")
	if err != nil {
		return err
	}
	p := &progress{w: w}
	return p.finish(h.Registries.Push(r.Context(), name, registryAuth(r), platform, p.emit))
}

// platformQuery reads a platform as "os/arch[/variant]" or, as newer clients write it, as a JSON object. One platform has several names:
// the result has the usual one.
func platformQuery(r *http.Request, key string) (string, error) {
	s := r.URL.Query().Get(key)
	if s == "" {
		return "", nil
	}
	if !strings.HasPrefix(s, "{") {
		p, err := platforms.Parse(s)
		if err != nil {
			return "", errkind.Invalid("invalid platform %q: unknown operating system or architecture: want OS/ARCH[/VARIANT], as linux/amd64", s)
		}
		return platforms.Format(platforms.Normalize(p)), nil
	}
	var p ocispec.Platform
	if err := json.Unmarshal([]byte(s), &p); err != nil || p.OS == "" || p.Architecture == "" {
		return "", errkind.Invalid("invalid platform %q: want {\"os\": …, \"architecture\": …}", s)
	}
	return platforms.Format(platforms.Normalize(p)), nil
}
