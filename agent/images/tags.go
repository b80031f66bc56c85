package images

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/registry"

	"skein/runtime/errkind"
	"skein/runtime/image"
)

// Bounds on what a registry may list.
const (
	maxTags         = 100_000
	maxTagPages     = 1000
	maxTagPageBytes = 4 << 20
)

// RemoteTags implements dockerapi.Images. Mirrors are not asked: they know only what was pulled through them.
func (b *Backend) RemoteTags(ctx context.Context, repository string, auth *registry.AuthConfig) ([]string, error) {
	named, err := reference.ParseNormalizedNamed(repository)
	if err != nil {
		return nil, errkind.Invalid("invalid reference format: %q: %v", repository, err)
	}
	remote, err := image.RemoteOf(b.Store, reference.Domain(named), storeAuth(auth))
	if err != nil {
		return nil, err
	}
	ctx = docker.WithScope(ctx, "repository:"+reference.Path(named)+":pull")
	u := remote.URL(reference.Path(named) + "/tags/list")
	var tags []string
	for n := 0; n < maxTagPages && len(tags) <= maxTags; n++ {
		var page tagPage
		err := remote.Retry(ctx, func() (_ bool, err error) {
			page, err = readTagPage(ctx, remote, u)
			return false, err
		})
		if errdefs.IsUnauthorized(err) || errdefs.IsNotFound(err) {
			return nil, errkind.NotFound("pull access denied for %s, repository does not exist or may require 'docker login': %v", repository, err)
		}
		if err != nil {
			return nil, err
		}
		for _, tag := range page.Tags {
			if _, err := reference.WithTag(named, tag); err != nil { // "5000/x" would make the repository's name a host
				return nil, errkind.Invalid("registry %s lists the invalid tag %.130q for %s: pull tags by name", remote.Name, tag, repository)
			}
		}
		tags = append(tags, page.Tags...)
		if u.RawQuery = page.next; page.next == "" {
			return tags, nil
		}
	}
	return nil, errkind.Invalid("registry %s lists too many tags for %s: pull tags by name", remote.Name, repository)
}

type tagPage struct {
	Tags []string
	next string // the query of the next page; host and path are not the registry's to choose
}

func readTagPage(ctx context.Context, remote *image.Remote, u *url.URL) (page tagPage, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return page, err
	}
	resp, err := remote.Do(req)
	if err != nil {
		return page, err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return page, errdefs.ErrNotFound
	}
	if resp.StatusCode != http.StatusOK {
		return page, image.Unexpected(resp)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxTagPageBytes)).Decode(&page); err != nil {
		return page, errkind.Invalid("registry %s answers with no list of tags: %v", remote.Name, err)
	}
	for link := range strings.SplitSeq(resp.Header.Get("Link"), ",") {
		if target, relation, _ := strings.Cut(link, ">"); strings.Contains(relation, "next") {
			_, page.next, _ = strings.Cut(target, "?")
		}
	}
	return page, nil
}
