package gateway

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"time"

	"github.com/moby/moby/api/types/events"

	"skein/agent/api/access"
	"skein/manager/api"
	"skein/manager/api/account"
	"skein/runtime/errkind"
)

const (
	maxTTL = 20 * 365 * 24 * time.Hour
	// secretPrefix lets people and scanners recognise a token.
	secretPrefix = "skein_"
)

func whoAmI(ctx context.Context, c *call) (caller account.Caller, err error) {
	caller.User = account.User{Name: api.AuthorFrom(ctx).String(), Roles: []string{api.UserAdmin}}
	if c.user != nil {
		caller.User = account.User{Name: c.user.Name, Roles: c.user.Roles, Grants: c.user.Grants}
	}

	query := c.r.URL.Query()
	if query.Get("rights") != "1" {
		return caller, nil
	}

	stack := query.Get("stack")
	if c.user != nil && !c.user.IsAdmin() {
		caller.Rights, err = access.RightsOf(c.r, c.user, c.accessCluster(), stack)
	}
	if err != nil || stack == "" {
		return caller, err
	}

	// A user who may not deploy the stack has nothing to rule out, and may not be allowed to know its state.
	if caller.Rights == nil || caller.Rights.Stack.Deploy {
		caller.RefusedActions, err = access.RefusedActions(ctx, c.accessCluster(), stack)
	}
	return caller, err
}

func listUsers(ctx context.Context, c *call) ([]account.User, error) {
	rec, err := c.cluster.Manager.Users.ListUsers(ctx, &api.Empty{})
	list := []account.User{}
	for _, u := range rec.GetUsers() {
		list = append(list, account.User{Name: u.Name, Roles: u.Roles, Grants: u.Grants})
	}
	return list, err
}

func changeUser(action events.Action) func(context.Context, *call, account.UserChange) (struct{}, error) {
	return func(ctx context.Context, c *call, u account.UserChange) (struct{}, error) {
		c.subject = u.Name
		_, err := c.cluster.Manager.Users.ChangeUser(ctx, &api.UserChange{
			Name: u.Name, Create: action == "create",
			AddRoles: u.AddRoles, RemoveRoles: u.RemoveRoles, AddGrants: u.AddGrants, RemoveGrants: u.RemoveGrants,
		})
		if err == nil {
			c.emit(action, u.Name)
		}
		return struct{}{}, err
	}
}

func removeUser(ctx context.Context, c *call) (struct{}, error) {
	_, err := c.cluster.Manager.Users.RemoveUser(ctx, &api.GetRequest{Ref: c.route.Ref})
	if err == nil {
		c.emit("remove", c.route.Ref)
	}
	return struct{}{}, err
}

func listTokens(ctx context.Context, c *call) ([]account.Token, error) {
	rec, err := c.cluster.Manager.Users.ListUsers(ctx, &api.Empty{})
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

func createToken(ctx context.Context, c *call, req account.TokenRequest) (out account.NewToken, _ error) {
	c.subject = req.User
	token, secret := &api.UserToken{User: req.User, Description: req.Description}, ""
	switch {
	case req.TTL < 0 || req.TTL > maxTTL:
		return out, errkind.Invalid("invalid lifetime %s of a token: want at most 20 years, or 0 for no end", req.TTL)
	case req.Node != "" && req.Certificate != nil:
		return out, errkind.Invalid("a token is for a node or for a certificate, not both")
	case req.Node != "":
		token.Proof = &api.Proof{Kind: api.ProofNode, Value: req.Node}
	case req.Certificate != nil:
		if _, err := x509.ParseCertificate(req.Certificate); err != nil {
			return out, errkind.Invalid("invalid certificate: %v", err)
		}
		token.Proof = api.NewProof(api.ProofCertificate, req.Certificate)
	default:
		secret = secretPrefix + rand.Text()
		token.Proof = api.NewProof(api.ProofSecret, []byte(secret))
	}
	if req.TTL != 0 {
		token.Expires = time.Now().Add(req.TTL).UnixNano()
	}
	reply, err := c.cluster.Manager.Users.AddToken(ctx, token)
	if err != nil {
		return out, err
	}
	c.emit("token_create", req.User)
	out = account.NewToken{ID: reply.Id, Secret: secret, Authority: reply.AuthorityCert}
	if req.Certificate != nil && c.APIAddr != nil {
		out.APIAddr = c.APIAddr()
	}
	return out, nil
}

func removeToken(ctx context.Context, c *call) (struct{}, error) {
	before, err := c.cluster.Manager.Users.ListUsers(ctx, &api.Empty{})
	if err != nil {
		return struct{}{}, err
	}
	_, err = c.cluster.Manager.Users.RemoveToken(ctx, &api.GetRequest{Ref: c.route.Ref})
	for _, t := range before.Tokens {
		if err == nil && t.Id == c.route.Ref {
			c.emit("token_remove", t.User)
		}
	}
	return struct{}{}, err
}
