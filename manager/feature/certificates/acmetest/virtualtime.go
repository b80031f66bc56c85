package acmetest

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/letsencrypt/pebble/v2/acme"
)

// AnswerWhenDone fits the CA to a client in a synctest bubble, whose clock stands still while a connection is open and races otherwise.
// The CA closes each connection, and responds only when it has done the work that a request starts. This replaces the interceptor.
func (c *CA) AnswerWhenDone() {
	c.Intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		response := httptest.NewRecorder()
		next.ServeHTTP(response, r)

		// Pebble announces the end of its work to nobody.
		for response.Code == http.StatusOK && c.isWorkingOn(r.URL.Path) && r.Context().Err() == nil {
			time.Sleep(time.Millisecond)
		}

		maps.Copy(w.Header(), response.Header())
		w.Header().Set("Connection", "close")
		w.WriteHeader(response.Code)
		_, _ = response.Body.WriteTo(w) // the client notices
	})
}

func (c *CA) isWorkingOn(path string) bool {
	if id, ok := strings.CutPrefix(path, Challenge); ok {
		authorization := c.DB.GetChallengeByID(id).Authz
		authorization.RLock()
		defer authorization.RUnlock()
		return authorization.Status == acme.StatusPending
	}

	if id, ok := strings.CutPrefix(path, Finalize); ok {
		order := c.DB.GetOrderByID(id)
		order.RLock()
		defer order.RUnlock()
		return order.CertificateObject == nil
	}
	return false
}
