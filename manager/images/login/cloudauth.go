// This file gets credentials for the registries of clouds, which last for hours, with a key that the operator gave, or as the machine that
// it runs on. It keeps them in memory for most of their life.
//
// The machine's identity comes from the cloud's metadata address, which is asked for nothing else.

// Package login gets credentials for registries that last for hours only.
package login

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/registry"
	"golang.org/x/oauth2"

	"skein/manager/api"
	"skein/runtime/errkind"
)

const (
	timeout   = 20 * time.Second
	maxAnswer = 64 << 10
	maxText   = 300 // of what a cloud says is wrong

	metadata = "http://169.254.169.254" // the same in all three clouds
)

// Client asks clouds; a nil one asks none.
type Client struct {
	web, machine *http.Client
	now          func() time.Time

	mu   sync.Mutex
	kept map[identity]*answer // those that have expired go with the next request
}

// New returns a client that sends requests by web, and those to the metadata address by machine. Nil: as Go does, the latter past all proxies.
func New(web, machine http.RoundTripper) *Client {
	if web == nil {
		web = http.DefaultTransport.(*http.Transport).Clone()
	}
	if machine == nil {
		t := http.DefaultTransport.(*http.Transport).Clone()
		t.Proxy = nil
		machine = t
	}
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // a secret goes to whom it is for
	return &Client{
		web: &http.Client{Transport: web, Timeout: timeout, CheckRedirect: stay}, machine: &http.Client{Transport: machine, Timeout: timeout, CheckRedirect: stay},
		now: time.Now, kept: map[identity]*answer{},
	}
}

// Key gets a credential for the registry host with a key of its cloud, see api.IsCloudKey.
func (c *Client) Key(ctx context.Context, host, user, secret string) (registry.AuthConfig, error) {
	cloud := c.cloudOf(host)
	if cloud == "" {
		return registry.AuthConfig{}, unknown(host)
	}
	return c.keep(ctx, identity{host, user, sha256.Sum256([]byte(secret))}, func(ctx context.Context) (t token, err error) {
		switch cloud {
		case "aws":
			t, err = c.ecr(ctx, host, awsKey{ID: user, Secret: secret})
		case "google":
			t, err = c.googleKey(ctx, user, secret)
		case "azure":
			application, tenant, _ := strings.Cut(user, "@")
			t, err = c.servicePrincipal(ctx, host, tenant, application, secret)
		}
		return t, explain(host, "the key "+user, err)
	})
}

// Machine gets a credential for the registry host as the cloud's machine that this process runs on.
func (c *Client) Machine(ctx context.Context, host string) (registry.AuthConfig, error) {
	cloud := c.cloudOf(host)
	if cloud == "" {
		return registry.AuthConfig{}, unknown(host)
	}
	return c.keep(ctx, identity{host: host}, func(ctx context.Context) (t token, err error) {
		switch cloud {
		case "aws":
			t, err = c.ecrMachine(ctx, host)
		case "google":
			t, err = c.googleMachine(ctx)
		case "azure":
			t, err = c.azureMachine(ctx, host)
		}
		return t, explain(host, "the identity of the leading manager's machine", err)
	})
}

func (c *Client) cloudOf(host string) string {
	if c == nil {
		return ""
	}
	return api.CloudOf(host)
}

func unknown(host string) error {
	return errkind.Invalid("registry %s is not one of Amazon ECR, Google or Azure: use a password, or a credential helper", host)
}

// refusal is a cloud's answer that is no success.
type refusal struct {
	status string
	text   string
	busy   bool // it says nothing of the key
}

// refused reads an answer. Azure's metadata service says 410 while it is updated, and AWS limits requests with 400 and a code.
func refused(resp *http.Response, body []byte) *refusal {
	var aws struct {
		Code string `json:"__type"`
	}
	_ = json.Unmarshal(body, &aws)
	code := resp.StatusCode
	return &refusal{resp.Status, short(body), code >= http.StatusInternalServerError || strings.HasSuffix(aws.Code, "ThrottlingException") ||
		code == http.StatusTooManyRequests || code == http.StatusRequestTimeout || code == http.StatusGone}
}

func (r *refusal) Error() string { return fmt.Sprintf("%s: %q", r.status, r.text) }

// explain names the registry, the cause and the fix. It repeats no secret: clouds do not, and Go's errors name addresses alone.
func explain(host, with string, err error) error {
	var no *refusal
	var oauth *oauth2.RetrieveError
	var way *url.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &oauth) && oauth.Response != nil:
		no = refused(oauth.Response, oauth.Body)
	case errors.As(err, &no), errdefs.IsInvalidArgument(err):
	case !errors.As(err, &way):
		return errkind.Unavailable("get a token for registry %s with %s: %v", host, with, err)
	default:
		return errkind.Unavailable("get a token for registry %s with %s: %v: can the managers reach the cloud?", host, with, err)
	}
	if no == nil {
		return err
	}
	if no.busy {
		return errkind.Unavailable("get a token for registry %s with %s: the cloud is busy or out of order: %v: try again later", host, with, no)
	}
	return errkind.Invalid("get a token for registry %s: the cloud refuses %s: %v: check its rights, or give another with \"skein registry login\"", host, with, no)
}

func short(b []byte) string { return string(b[:min(len(b), maxText)]) }

// ask sends a request and reads the JSON of its answer into out; a *string gets the text.
func ask(client *http.Client, r *http.Request, out any) error {
	resp, err := client.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return refused(resp, b)
	}
	if text, ok := out.(*string); ok {
		*text = strings.TrimSpace(string(b))
		return nil
	}
	if err := json.Unmarshal(b, out); err != nil {
		return fmt.Errorf("%s answers with something that is no token", r.URL.Host)
	}
	return nil
}

// askMachine asks the metadata address.
func (c *Client) askMachine(ctx context.Context, method, path string, header http.Header, out any) error {
	r, err := http.NewRequestWithContext(ctx, method, metadata+path, nil)
	if err != nil {
		return err
	}
	r.Header = header
	return ask(c.machine, r, out)
}

// post sends a form.
func (c *Client) post(ctx context.Context, to string, form url.Values, out any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return ask(c.web, r, out)
}

// oauth has golang.org/x/oauth2 use our client.
func (c *Client) oauth(ctx context.Context) context.Context {
	return context.WithValue(ctx, oauth2.HTTPClient, c.web)
}

// password is a token, if there is one.
func password(user, secret string, life time.Duration) (token, error) {
	if secret == "" {
		return token{}, errors.New("the cloud's answer has no token")
	}
	return token{registry.AuthConfig{Username: user, Password: secret}, life}, nil
}
