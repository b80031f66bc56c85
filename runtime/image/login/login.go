// Package login checks credentials with registries, for `docker login`. It keeps none.
package login

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/containerd/containerd/v2/core/remotes/docker/auth"
	remoteerrors "github.com/containerd/containerd/v2/core/remotes/errors"

	"skein/runtime/errkind"
	"skein/runtime/image"
)

const clientID = "docker" // token servers know it from docker's clients

// Check asks the registry at address ("registry.example:5000", "https://index.docker.io/v1/") whether it takes the credential. It returns the
// identity token that some registries give in place of the password. An error for a credential that is refused is of kind unauthenticated.
func Check(ctx context.Context, s image.Store, address string, a image.Auth) (identityToken string, err error) {
	r, err := image.RemoteOf(s, image.HostOf(address), nil)
	if err != nil {
		return "", fmt.Errorf("log in: %w", err)
	}
	err = r.Retry(ctx, func() (bool, error) {
		identityToken, err = check(ctx, r, a)
		return false, err
	})
	return identityToken, err
}

func check(ctx context.Context, r *image.Remote, a image.Auth) (string, error) {
	resp, err := get(ctx, r, "")
	if err != nil {
		return "", err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusUnauthorized {
		return "", judge(resp) // who lets everybody in also takes this credential
	}
	for _, c := range auth.ParseAuthHeader(resp.Header) {
		switch c.Scheme {
		case auth.BearerAuth:
			return token(ctx, r, a, c)
		case auth.BasicAuth:
			req := http.Request{Header: http.Header{}}
			req.SetBasicAuth(a.Username, a.Password)
			return "", present(ctx, r, req.Header.Get("Authorization"))
		}
	}
	return "", errkind.NotBuilt("registry %s asks for a login of a kind that Skein does not know: %q", r.Name, resp.Header.Get("Www-Authenticate"))
}

// token shows the credential to the registry's token server, and what it gives to the registry.
func token(ctx context.Context, r *image.Remote, a image.Auth, c auth.Challenge) (string, error) {
	o, err := auth.GenerateTokenOptions(ctx, r.Name, a.Username, a.Password, c)
	if err != nil {
		return "", fmt.Errorf("registry %s: %w", r.Name, err)
	}
	o.FetchRefreshToken = true
	if a.IdentityToken != "" {
		o.Username, o.Secret = "", a.IdentityToken
		t, err := auth.FetchTokenWithOAuth(ctx, r.Tokens, nil, clientID, o)
		if err != nil {
			return "", refused(r, err)
		}
		if t.RefreshToken == "" {
			t.RefreshToken = a.IdentityToken
		}
		return t.RefreshToken, present(ctx, r, "Bearer "+t.AccessToken)
	}
	realm, err := url.Parse(o.Realm)
	if err != nil {
		return "", fmt.Errorf("registry %s: %w", r.Name, err)
	}
	q := realm.Query()
	q.Set("account", a.Username)
	q.Set("client_id", clientID)
	realm.RawQuery = q.Encode()
	o.Realm = realm.String()
	t, err := auth.FetchToken(ctx, r.Tokens, nil, o)
	if err != nil {
		return "", refused(r, err)
	}
	return t.RefreshToken, present(ctx, r, "Bearer "+t.Token)
}

// refused gives a token server's refusal docker's text.
func refused(r *image.Remote, err error) error {
	if status, ok := errors.AsType[remoteerrors.ErrUnexpectedStatus](err); ok && (status.StatusCode == http.StatusUnauthorized || status.StatusCode == http.StatusForbidden || status.StatusCode == http.StatusBadRequest) {
		return errkind.Unauthenticated("Get %q: unauthorized: incorrect username or password", r.URL(""))
	}
	return err
}

// present shows the registry what proves the login.
func present(ctx context.Context, r *image.Remote, authorization string) error {
	resp, err := get(ctx, r, authorization)
	if err != nil {
		return err
	}
	resp.Body.Close()
	return judge(resp)
}

func get(ctx context.Context, r *image.Remote, authorization string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL("").String(), nil)
	if err != nil {
		return nil, err
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	return r.Bare.Do(req)
}

// judge is docker's text for a login that did not end well.
func judge(resp *http.Response) error {
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	text := fmt.Sprintf("login attempt to %s failed with status: %s", resp.Request.URL, resp.Status)
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		return errkind.Unauthenticated("%s", text)
	}
	return errkind.Unavailable("%s", text)
}
