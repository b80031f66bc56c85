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
	RestoreVolume(ctx context.Context, name string, r io.Reader) error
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
	if err := h.VolumeBackups.RestoreVolume(r.Context(), r.PathValue("name"), r.Body); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
