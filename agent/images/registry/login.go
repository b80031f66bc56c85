package registry

import (
	"encoding/json"
	"net/http"
	"strings"
)

// ownKey marks the contexts of connections that the daemon made itself.
type ownKey struct{}

// serve lets in who may: the daemon, managers, and clients with a token. A credential that is shown is judged in any case, and the first
// page, at which clients try one, asks everybody for it.
func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	own := r.Context().Value(ownKey{}) != nil
	if own {
		r = r.WithContext(s.cfg.AsOwner(r.Context()))
	}
	secret := credential(r)
	if secret == "" && (own || s.fromManager(r)) && strings.Trim(r.URL.Path, "/") != "v2" {
		s.cfg.Handler.ServeHTTP(w, r)
		return
	}
	t, ok := s.cfg.Tokens.Check(secret)
	switch {
	case !ok:
		w.Header().Set("WWW-Authenticate", `Basic realm="Skein registry", charset="UTF-8"`)
		text := "log in with a token as password: \"skein registry token create\" on a manager, or on a node without a cluster, makes one"
		if secret != "" {
			text = "this token is not known, has expired or was removed: " + text
		}
		refuse(w, http.StatusUnauthorized, "UNAUTHORIZED", text)
	case t.ReadOnly && r.Method != http.MethodGet && r.Method != http.MethodHead:
		refuse(w, http.StatusForbidden, "DENIED", "token "+t.ID+" may pull only")
	default:
		s.cfg.Handler.ServeHTTP(w, r)
	}
}

// credential is the secret that a request shows: a password, or a bearer token.
func credential(r *http.Request) string {
	if _, password, ok := r.BasicAuth(); ok {
		return password
	}
	if scheme, token, ok := strings.Cut(r.Header.Get("Authorization"), " "); ok && strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return ""
}

// refuse answers as the distribution specification wants errors.
func refuse(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Docker-Distribution-Api-Version", "registry/2.0")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]any{"errors": []map[string]string{{"code": code, "message": message}}}) // the client may be gone
}
