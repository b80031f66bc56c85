package dockerapi

import (
	"context"
	"io"
	"net/http"
	"time"

	"skein/runtime/errkind"
)

// VolumeBackups saves and restores the files of this node's volumes.
type VolumeBackups interface {
	SaveVolume(ctx context.Context, name string, pause bool, w io.Writer) error
	SavePaused(ctx context.Context, name string, limit time.Duration, w io.Writer) error
	RestoreVolume(ctx context.Context, name string, o RestoreOptions, r io.Reader) (aside string, err error)
}

// RestoreOptions are the query of a restore.
type RestoreOptions struct {
	Replace bool   // replace=1: a volume that is in the way is put aside
	Stack   string // that a new volume belongs to
}

// volumeSave streams a volume; pause=1 has its containers stand still meanwhile, for at most pause-limit.
func (h *handlers) volumeSave(w http.ResponseWriter, r *http.Request) error {
	out := &begun{w: w}
	pause, text := r.URL.Query().Get("pause") == "1", r.URL.Query().Get("pause-limit")
	limit, err := time.ParseDuration(text)
	switch {
	case text == "":
		err = h.VolumeBackups.SaveVolume(r.Context(), r.PathValue("name"), pause, out)
	case err != nil || limit <= 0 || !pause:
		return errkind.Invalid("invalid value for \"pause-limit\": want a duration above zero, such as 90s, together with pause=1")
	default:
		err = h.VolumeBackups.SavePaused(r.Context(), r.PathValue("name"), limit, out)
	}
	if err != nil && out.yes {
		panic(http.ErrAbortHandler) // the client must not take what it has for a whole backup
	}
	return err
}

func (h *handlers) volumeRestore(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	aside, err := h.VolumeBackups.RestoreVolume(r.Context(), r.PathValue("name"), RestoreOptions{Replace: q.Get("replace") == "1", Stack: q.Get("stack")}, r.Body)
	if err != nil {
		return err
	}
	if aside != "" {
		return writeJSON(w, http.StatusOK, map[string]string{"Aside": aside})
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
