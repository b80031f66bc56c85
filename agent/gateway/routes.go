package gateway

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"time"

	"github.com/moby/moby/api/types/events"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/runtime/errkind"
)

const (
	maxBody = 256 << 10
	maxTTL  = 20 * 365 * 24 * time.Hour
	// secretPrefix lets people and scanners recognise a token.
	secretPrefix = "skein_"
)

// ownRoute returns what to answer with in JSON.
type ownRoute func(*call, *Manager) (any, error)

// ownRoutes are answered by the gateway, after the same check as all others.
var ownRoutes = map[string]ownRoute{
	"GET /skein/containers":     listContainers,
	"GET /skein/whoami":         whoAmI,
	"GET /skein/users":          listUsers,
	"POST /skein/users/create":  changeUser("create"),
	"POST /skein/users/update":  changeUser("update"),
	"DELETE /skein/users/{id}":  removeUser,
	"GET /skein/tokens":         listTokens,
	"POST /skein/tokens/create": createToken,
	"DELETE /skein/tokens/{id}": removeToken,
}

func (c *call) serveOwn(serve ownRoute) error {
	m, err := c.manager()
	if err != nil {
		return err
	}
	answer, err := serve(c, m)
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(c.w).Encode(answer) // fails when the client is gone
	return nil
}

func (c *call) decode(into any) error {
	dec := json.NewDecoder(http.MaxBytesReader(c.w, c.r.Body, maxBody))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return errkind.Invalid("invalid JSON: %v", err)
	}
	return nil
}

func listContainers(c *call, m *Manager) (any, error) {
	q := c.r.URL.Query()
	list, err := m.Index.Containers(q.Get("service"), q.Get("all") == "true")
	if list == nil {
		list = []api.TaskContainer{}
	}
	return list, err
}

func whoAmI(c *call, _ *Manager) (any, error) {
	if c.user == nil {
		return account.User{Name: api.AuthorFrom(c.r.Context()).String(), Roles: []string{api.UserAdmin}}, nil
	}
	return account.User{c.user.Name, c.user.Roles, c.user.Grants}, nil
}

func listUsers(c *call, m *Manager) (any, error) {
	rec, err := m.Users.ListUsers(c.r.Context(), &api.Empty{})
	list := []account.User{}
	for _, u := range rec.GetUsers() {
		list = append(list, account.User{u.Name, u.Roles, u.Grants})
	}
	return list, err
}

func changeUser(action events.Action) ownRoute {
	return func(c *call, m *Manager) (any, error) {
		var u account.UserChange
		if err := c.decode(&u); err != nil {
			return nil, err
		}
		c.subject = u.Name
		done, err := m.Users.ChangeUser(c.r.Context(), &api.UserChange{
			Name: u.Name, Create: action == "create", AddRoles: u.AddRoles, RemoveRoles: u.RemoveRoles, AddGrants: u.AddGrants, RemoveGrants: u.RemoveGrants,
		})
		if err == nil {
			c.emit(action, u.Name)
		}
		return done, err
	}
}

func removeUser(c *call, m *Manager) (any, error) {
	done, err := m.Users.RemoveUser(c.r.Context(), &api.GetRequest{Ref: c.route.Ref})
	if err == nil {
		c.emit("remove", c.route.Ref)
	}
	return done, err
}

func listTokens(c *call, m *Manager) (any, error) {
	rec, err := m.Users.ListUsers(c.r.Context(), &api.Empty{})
	list := []account.Token{}
	for _, t := range rec.GetTokens() {
		token := account.Token{ID: t.Id, User: t.User, Kind: t.Proof.Kind, Description: t.Description, CreatedAt: time.Unix(0, t.Created).UTC()}
		if t.Proof.Kind == api.ProofNode {
			token.Node = t.Proof.Value
		}
		if t.Expires != 0 {
			token.ExpiresAt = time.Unix(0, t.Expires).UTC()
		}
		list = append(list, token)
	}
	return list, err
}

func createToken(c *call, m *Manager) (any, error) {
	var req account.TokenRequest
	if err := c.decode(&req); err != nil {
		return nil, err
	}
	c.subject = req.User
	token, secret := &api.UserToken{User: req.User, Description: req.Description}, ""
	switch {
	case req.TTL < 0 || req.TTL > maxTTL:
		return nil, errkind.Invalid("invalid lifetime %s of a token: want at most 20 years, or 0 for no end", req.TTL)
	case req.Node != "" && req.Certificate != nil:
		return nil, errkind.Invalid("a token is for a node or for a certificate, not both")
	case req.Node != "":
		token.Proof = &api.Proof{Kind: api.ProofNode, Value: req.Node}
	case req.Certificate != nil:
		if _, err := x509.ParseCertificate(req.Certificate); err != nil {
			return nil, errkind.Invalid("invalid certificate: %v", err)
		}
		token.Proof = api.NewProof(api.ProofCertificate, req.Certificate)
	default:
		secret = secretPrefix + rand.Text()
		token.Proof = api.NewProof(api.ProofSecret, []byte(secret))
	}
	if req.TTL != 0 {
		token.Expires = time.Now().Add(req.TTL).UnixNano()
	}
	reply, err := m.Users.AddToken(c.r.Context(), token)
	if err != nil {
		return nil, err
	}
	c.emit("token_create", req.User)
	return account.NewToken{ID: reply.Id, Secret: secret, Authority: reply.AuthorityCert}, nil
}

func removeToken(c *call, m *Manager) (any, error) {
	before, err := m.Users.ListUsers(c.r.Context(), &api.Empty{})
	if err != nil {
		return nil, err
	}
	done, err := m.Users.RemoveToken(c.r.Context(), &api.GetRequest{Ref: c.route.Ref})
	for _, t := range before.Tokens {
		if err == nil && t.Id == c.route.Ref {
			c.emit("token_remove", t.User)
		}
	}
	return done, err
}
