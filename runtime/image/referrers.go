package image

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/errdefs"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

const (
	maxReferrerPages = 100
	maxReferrers     = 10_000
)

// pager notes where an answer says that the next page is: containerd reads only the first.
type pager struct {
	http.RoundTripper
	next url.Values
}

// RoundTrip implements http.RoundTripper.
func (p *pager) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := p.RoundTripper.RoundTrip(r)
	if err != nil || !strings.Contains(r.URL.Path, "/referrers/") {
		return resp, err
	}
	for link := range strings.SplitSeq(strings.Join(resp.Header.Values("Link"), ","), "<") {
		if target, relation, _ := strings.Cut(link, ">"); strings.Contains(relation, "next") {
			_, query, _ := strings.Cut(target, "?") // only that: the credential stays with the registry
			p.next, _ = url.ParseQuery(query)
		}
	}
	return resp, nil
}

// referrers lists the manifests that refer to an image. The requests of f must go through p.
func (p *pager) referrers(ctx context.Context, f remotes.ReferrersFetcher, image digest.Digest) (all []ocispec.Descriptor, _ error) {
	for range maxReferrerPages {
		query := p.next
		p.next = nil
		page, err := f.FetchReferrers(ctx, image, func(_ context.Context, c *remotes.FetchReferrersConfig) error {
			c.QueryFilters = query
			return nil
		})
		if err != nil && !errdefs.IsNotFound(err) {
			return nil, err
		}
		if all = append(all, page...); len(p.next) == 0 || len(all) >= maxReferrers {
			break
		}
	}
	return all, nil
}
