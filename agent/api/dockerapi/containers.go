package dockerapi

import (
	"context"
	"errors"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"

	"skein/agent/api/dockerapi/legacy"
	"skein/manager/api"
	"skein/runtime/errkind"
)

var containerFilters = []string{
	"annotation", "ancestor", "before", "exited", "expose", "health", "id", "is-task", "isolation", "label", "name", "network", "publish", "since", "status",
	"volume",
}

func (h *handlers) containerRoutes() []route {
	return []route{
		{"GET /containers/json", h.containerList},
		{"POST /containers/create", h.containerCreate},
		{"POST /containers/prune", h.containerPrune},
		{"GET /containers/{id}/json", h.containerInspect},
		{"GET /containers/{id}/{alias}/json", h.containerInspect},
		{"GET /containers/{id}/logs", h.containerLogs},
		{"GET /containers/{id}/top", h.containerTop},
		{"POST /containers/{id}/start", h.containerStart},
		{"POST /containers/{id}/stop", h.containerStop},
		{"POST /containers/{id}/restart", h.containerRestart},
		{"POST /containers/{id}/kill", h.containerKill},
		{"POST /containers/{id}/pause", h.containerPause},
		{"POST /containers/{id}/unpause", h.containerUnpause},
		{"POST /containers/{id}/rename", h.containerRename},
		{"POST /containers/{id}/resize", h.containerResize},
		{"POST /containers/{id}/wait", h.containerWait},
		{"POST /containers/{id}/attach", h.containerAttach},
		{"GET /containers/{id}/attach/ws", h.containerAttachWebSocket},
		{"DELETE /containers/{id}", h.containerRemove},
		{"DELETE /containers/{id}/{alias}", h.linkRemove},
	}
}

func (h *handlers) containerList(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	f, err := filtersQuery(q, containerFilters...)
	if err != nil {
		return err
	}
	o := ListOptions{All: boolQuery(q, "all"), Size: boolQuery(q, "size"), Filters: f}
	limit, err := intQuery(q, "limit")
	if err != nil {
		return err
	}
	if limit != nil {
		o.Limit = *limit
	}
	list, err := h.Containers.ContainerList(r.Context(), o)
	if err != nil {
		return err
	}
	if list == nil {
		list = []container.Summary{}
	}
	return writeJSON(w, http.StatusOK, legacy.Containers(apiMinor(r), list))
}

func (h *handlers) containerCreate(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	var sent legacy.CreateRequest
	if err := readJSON(w, r, &sent); err != nil {
		return err
	}
	req, err := sent.Current()
	if err != nil {
		return err
	}
	if req.Config == nil {
		return errkind.Invalid("config cannot be empty in order to create a container")
	}
	if i := req.HostConfig.Isolation; !i.IsDefault() {
		return errkind.Invalid("invalid isolation %q: Linux only supports \"default\"", string(i))
	}
	name := strings.TrimPrefix(q.Get("name"), "/")
	if len(name) > maxNameBytes {
		return errkind.Invalid("invalid container name: longer than %d bytes", maxNameBytes)
	}
	platform, err := platformQuery(r, "platform")
	if err != nil {
		return err
	}
	resp, err := h.Containers.ContainerCreate(r.Context(), name, req, platform)
	if err != nil {
		return err
	}
	if resp.Warnings == nil {
		resp.Warnings = []string{}
	}
	return writeJSON(w, http.StatusCreated, resp)
}

func (h *handlers) containerPrune(w http.ResponseWriter, r *http.Request) error {
	f, err := filtersQuery(r.URL.Query(), "until", "label", "label!", api.FilterEndedTasks)
	if err != nil {
		return err
	}
	rep, err := h.Containers.ContainerPrune(r.Context(), f)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, rep)
}

func (h *handlers) containerInspect(w http.ResponseWriter, r *http.Request) error {
	ref, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	if alias := r.PathValue("alias"); alias != "" {
		if ref, err = linked(r.Context(), h.Containers, ref, alias); err != nil {
			return err
		}
	}
	c, err := h.Containers.ContainerInspect(r.Context(), ref, boolQuery(r.URL.Query(), "size"))
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, legacy.Inspect(apiMinor(r), c))
}

// linked returns the name of the container that ref is linked to under alias.
func linked(ctx context.Context, all Containers, ref, alias string) (string, error) {
	c, err := all.ContainerInspect(ctx, ref, false)
	if err != nil {
		return "", err
	}
	for _, link := range c.HostConfig.Links {
		if name, ok := strings.CutSuffix(link, ":"+c.Name+"/"+alias); ok {
			return strings.TrimPrefix(name, "/"), nil
		}
	}
	return "", errkind.NotFound("No such container: %s/%s", ref, alias)
}

// onContainer does one thing to the container in the path and answers 204.
func onContainer(w http.ResponseWriter, r *http.Request, do func(ref string) error) error {
	ref, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	if err := do(ref); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (h *handlers) containerStart(w http.ResponseWriter, r *http.Request) error {
	if r.URL.Query().Get("checkpoint") != "" {
		return errkind.NotBuilt("starting from a checkpoint is not supported by Skein")
	}
	return onContainer(w, r, func(ref string) error { return h.Containers.ContainerStart(r.Context(), ref) })
}

func stopOptions(r *http.Request) (StopOptions, error) {
	t, err := intQuery(r.URL.Query(), "t")
	return StopOptions{Signal: r.URL.Query().Get("signal"), Timeout: t}, err
}

func (h *handlers) containerStop(w http.ResponseWriter, r *http.Request) error {
	o, err := stopOptions(r)
	if err != nil {
		return err
	}
	return onContainer(w, r, func(ref string) error { return h.Containers.ContainerStop(r.Context(), ref, o) })
}

func (h *handlers) containerRestart(w http.ResponseWriter, r *http.Request) error {
	o, err := stopOptions(r)
	if err != nil {
		return err
	}
	return onContainer(w, r, func(ref string) error { return h.Containers.ContainerRestart(r.Context(), ref, o) })
}

func (h *handlers) containerKill(w http.ResponseWriter, r *http.Request) error {
	return onContainer(w, r, func(ref string) error {
		return h.Containers.ContainerKill(r.Context(), ref, r.URL.Query().Get("signal"))
	})
}

func (h *handlers) containerPause(w http.ResponseWriter, r *http.Request) error {
	return onContainer(w, r, func(ref string) error { return h.Containers.ContainerPause(r.Context(), ref) })
}

func (h *handlers) containerUnpause(w http.ResponseWriter, r *http.Request) error {
	return onContainer(w, r, func(ref string) error { return h.Containers.ContainerUnpause(r.Context(), ref) })
}

func (h *handlers) containerRename(w http.ResponseWriter, r *http.Request) error {
	name := strings.TrimPrefix(r.URL.Query().Get("name"), "/")
	if name == "" || len(name) > maxNameBytes {
		return errkind.Invalid("Neither old nor new names may be empty")
	}
	return onContainer(w, r, func(ref string) error { return h.Containers.ContainerRename(r.Context(), ref, name) })
}

func (h *handlers) containerRemove(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	if boolQuery(q, "link") {
		return errkind.Conflict("Conflict, cannot remove the default link name of the container: name a link as CONTAINER/ALIAS")
	}
	return onContainer(w, r, func(ref string) error {
		return h.Containers.ContainerRemove(r.Context(), ref, boolQuery(q, "force"), boolQuery(q, "v"))
	})
}

func (h *handlers) linkRemove(w http.ResponseWriter, r *http.Request) error {
	if !boolQuery(r.URL.Query(), "link") {
		return errkind.NotFound("page not found")
	}
	return onContainer(w, r, func(ref string) error { return h.Networks.LinkRemove(r.Context(), ref, r.PathValue("alias")) })
}

// sizeQuery reads a terminal's size.
func sizeQuery(r *http.Request) (rows, cols uint16, err error) {
	q := r.URL.Query()
	if rows, err = dimension("height", q.Get("h")); err == nil {
		cols, err = dimension("width", q.Get("w"))
	}
	return rows, cols, err
}

// dimension takes 32 bits, as Docker does; a terminal has 16.
func dimension(name, text string) (uint16, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err = errors.Unwrap(err); err == nil && (n < 0 || n > math.MaxUint32) {
		err = strconv.ErrRange
	}
	if err != nil {
		return 0, errkind.Invalid("invalid resize %s %q: %v", name, text, err)
	}
	return uint16(min(n, math.MaxUint16)), nil
}

func (h *handlers) containerResize(w http.ResponseWriter, r *http.Request) error {
	ref, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	rows, cols, err := sizeQuery(r)
	if err != nil {
		return err
	}
	return h.Containers.ContainerResize(r.Context(), ref, rows, cols)
}

func (h *handlers) containerTop(w http.ResponseWriter, r *http.Request) error {
	ref, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	top, err := h.Containers.ContainerTop(r.Context(), ref, strings.Fields(r.URL.Query().Get("ps_args")))
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, top)
}

// containerWait sends its headers at once: docker run opens the wait before it starts the container.
func (h *handlers) containerWait(w http.ResponseWriter, r *http.Request) error {
	ref, err := pathRef(r, "id")
	if err != nil {
		return err
	}
	cond := container.WaitCondition(r.URL.Query().Get("condition"))
	switch cond {
	case "":
		cond = container.WaitConditionNotRunning
	case container.WaitConditionNotRunning, container.WaitConditionNextExit, container.WaitConditionRemoved:
	default:
		return errkind.Invalid("invalid condition: %q", string(cond))
	}
	ch, err := h.Containers.ContainerWait(r.Context(), ref, cond)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK)
	if err := http.NewResponseController(w).Flush(); err != nil {
		return err
	}
	select {
	case <-r.Context().Done():
		return r.Context().Err()
	case resp, ok := <-ch:
		if !ok {
			resp = container.WaitResponse{StatusCode: 125, Error: &container.WaitExitError{Message: "the daemon stopped waiting for the container"}}
		}
		return encodeJSON(w, resp)
	}
}
