package dockerapi

import (
	"context"
	"net/http"
	"time"

	"skein/agent/images/registry"
	"skein/runtime/errkind"
)

// NodeRegistry is this node's registry: the tokens that its clients log in with, and how it fares.
type NodeRegistry interface {
	// CreateToken makes a token for the registries of the cluster, or of this node if it is in none. Its secret is in this answer only. A ttl of 0
	// means for ever.
	CreateToken(ctx context.Context, description string, readOnly bool, ttl time.Duration) (registry.Token, error)
	Tokens() []registry.Token
	// RemoveToken ends the token whose ID begins with ref.
	RemoveToken(ctx context.Context, ref string) error
	// Prune deletes images that lost their tags and were pushed longer ago than age. It returns their names.
	Prune(ctx context.Context, age time.Duration) ([]string, error)
	// Problem says why clients cannot reach the registry where they should; nil: they can.
	Problem() error
}

// RegistryTokenRequest asks for a token.
type RegistryTokenRequest struct {
	Description string
	ReadOnly    bool
	TTL         time.Duration // nanoseconds; 0: for ever
}

// RegistryPruneRequest asks for a clean-up.
type RegistryPruneRequest struct {
	Age time.Duration // nanoseconds
}

// RegistryPruned is what a clean-up deleted: NAME@DIGEST.
type RegistryPruned struct{ Deleted []string }

func (h *handlers) registryPrune(w http.ResponseWriter, r *http.Request) error {
	if h.NodeRegistry == nil {
		return noRegistry()
	}
	var req RegistryPruneRequest
	if err := readJSON(w, r, &req); err != nil {
		return err
	}
	if req.Age < time.Hour {
		return errkind.Invalid("clean up the registry: %s is too short an age: want at least 1h, since clients push the parts of an image before its tag", req.Age)
	}
	deleted, err := h.NodeRegistry.Prune(r.Context(), req.Age)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, RegistryPruned{deleted})
}

func (h *handlers) registryTokenCreate(w http.ResponseWriter, r *http.Request) error {
	if h.NodeRegistry == nil {
		return noRegistry()
	}
	var req RegistryTokenRequest
	if err := readJSON(w, r, &req); err != nil {
		return err
	}
	t, err := h.NodeRegistry.CreateToken(r.Context(), req.Description, req.ReadOnly, req.TTL)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusCreated, t)
}

func (h *handlers) registryTokenList(w http.ResponseWriter, _ *http.Request) error {
	if h.NodeRegistry == nil {
		return noRegistry()
	}
	return writeJSON(w, http.StatusOK, h.NodeRegistry.Tokens())
}

func (h *handlers) registryTokenRemove(w http.ResponseWriter, r *http.Request) error {
	if h.NodeRegistry == nil {
		return noRegistry()
	}
	if err := h.NodeRegistry.RemoveToken(r.Context(), r.PathValue("id")); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func noRegistry() error { return errkind.NotFound("this node has no registry") }
