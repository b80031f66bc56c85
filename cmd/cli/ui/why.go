package ui

import (
	"context"
	"io"
	"net/http"

	"skein/manager/diagnose"
)

// why answers as skein why does.
func (s *server) why(w http.ResponseWriter, r *http.Request) error {
	get := func(ctx context.Context, path string) (io.ReadCloser, error) {
		return s.ask(ctx, http.MethodGet, path, nil, nil)
	}
	answer, err := diagnose.Why(r.Context(), get, r.URL.Query().Get("name"))
	if err != nil {
		return err
	}
	return writeJSON(w, answer)
}
