package image

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	remoteerrors "github.com/containerd/containerd/v2/core/remotes/errors"
	"github.com/containerd/containerd/v2/pkg/labels"
	"github.com/containerd/errdefs"
)

// maxAuthorizations bounds how often one request is repeated because the registry wants other proof: once for a challenge, once for a
// token that has just expired, and once for another scope.
const maxAuthorizations = 3

// Remote is a registry as the store speaks to it: with the store's rules on plain HTTP, certificates, proxies and redirects, and with one
// credential. Packages that push or log in use it.
type Remote struct {
	// Name is what people call the registry: "docker.io", "127.0.0.1:5000".
	Name string
	// Tokens is the client for the token server that the registry names.
	Tokens *http.Client
	// Bare sends requests as they are, without the credential.
	Bare *http.Client

	host docker.RegistryHost
}

// RemoteOf returns the registry that is called name, for a Store that Open made.
func RemoteOf(s Store, name string, a *Auth) (*Remote, error) {
	o, ok := s.(*store)
	if !ok {
		return nil, fmt.Errorf("image store of type %T knows no registries", s)
	}
	home := registryHost(name)
	if u, err := url.Parse("https://" + home + "/"); home == "" || err != nil || u.Host != home {
		return nil, kind(errdefs.ErrInvalidArgument, "registry %.300q: want HOST[:PORT]", name)
	}
	host := o.web.origin(home, a)
	return &Remote{Name: name, Tokens: o.web.tokenClient(home), Bare: host.Client, host: host}, nil
}

// URL is that of a path below the registry's "/v2/".
func (r *Remote) URL(path string) *url.URL {
	return &url.URL{Scheme: r.host.Scheme, Host: r.host.Host, Path: r.host.Path + "/" + path}
}

// Do sends a request with the credential and repeats it when the registry asks for a new token. The scope of the token is the context's
// (docker.WithScope). A body needs req.GetBody. Statuses are the caller's to judge, see Unexpected.
func (r *Remote) Do(req *http.Request) (*http.Response, error) {
	var seen []*http.Response
	for {
		try, err := r.authorized(req)
		if err != nil {
			return nil, err
		}
		resp, err := r.host.Client.Do(try)
		if err != nil || resp.StatusCode != http.StatusUnauthorized || req.URL.Host != r.host.Host || len(seen) == maxAuthorizations {
			return resp, err
		}
		seen = append(seen, resp)
		if err := r.host.Authorizer.AddResponses(req.Context(), seen); err != nil {
			if errdefs.IsNotImplemented(err) { // no challenge that we know: the answer says more
				return resp, nil
			}
			resp.Body.Close()
			return nil, err
		}
		resp.Body.Close()
	}
}

// authorized is req with a fresh body and, when it goes to the registry itself, the credential.
func (r *Remote) authorized(req *http.Request) (*http.Request, error) {
	try := req.Clone(req.Context())
	if req.GetBody != nil {
		var err error
		if try.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
	}
	if req.URL.Host != r.host.Host {
		return try, nil
	}
	maps.Copy(try.Header, r.host.Header)
	if err := r.host.Authorizer.Authorize(req.Context(), try); err != nil {
		if try.Body != nil {
			try.Body.Close()
		}
		return nil, err
	}
	return try, nil
}

// Follow is where the registry's answer sends the next request. The store's rules on redirects hold for requests whose Response is resp.
func (r *Remote) Follow(resp *http.Response, location string) (*url.URL, error) {
	u, err := resp.Request.URL.Parse(location)
	if err != nil || location == "" || (u.Scheme != "https" && u.Scheme != "http") {
		return nil, kind(errdefs.ErrInvalidArgument, "registry %s returned no usable upload location: %.300q", r.Name, location)
	}
	if u.Host == resp.Request.URL.Host {
		u.Scheme = resp.Request.URL.Scheme // a registry behind a proxy may not know that it is reached by HTTPS
	}
	return u, nil
}

// Retry calls f until it succeeds, fails for good, or has failed too often in a row without progress, with pauses that grow. Its error says
// what went wrong with the registry, and what to do.
func (r *Remote) Retry(ctx context.Context, f func() (progress bool, err error)) error {
	return explain(r.Name, retry(ctx, fetchAttempts, f))
}

// Unexpected makes an error of an answer, and closes it.
func Unexpected(resp *http.Response) error {
	defer resp.Body.Close()
	return remoteerrors.NewUnexpectedStatusErr(resp)
}

// HostOf is the registry that docker's clients mean by an address: "https://index.docker.io/v1/", "registry.example:5000/".
func HostOf(address string) string {
	if _, rest, ok := strings.Cut(address, "://"); ok {
		address = rest
	}
	host, _, _ := strings.Cut(address, "/")
	switch host {
	case "", "index.docker.io", dockerHubHost:
		return dockerHub
	}
	return host
}

// WithSource adds a repository to a list of those that have a blob, as containerd's distribution source labels hold it.
func WithSource(list, repository string) string {
	switch {
	case list == "":
		return repository
	case slices.Contains(strings.Split(list, ","), repository), len(list)+len(repository) > maxSources:
		return list
	}
	return list + "," + repository
}

// maxSources bounds the list: a label has at most 4096 bytes with its name.
const maxSources = 3500

// SourceLabel is the label under which containerd notes in which repositories of a registry a blob is.
func SourceLabel(registry string) string {
	return labels.LabelDistributionSource + "." + strings.ToLower(hostname(registry))
}
