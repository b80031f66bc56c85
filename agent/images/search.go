package images

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/registry"

	"skein/agent/api/dockerapi"
	"skein/runtime/errkind"
)

const (
	hubSearchHost      = "index.docker.io"
	defaultSearchLimit = 25
	maxSearchAnswer    = 4 << 20 // bytes: 100 results with descriptions are some ten thousand
)

// ImageSearch implements dockerapi.ImageMaker by the search that Docker Hub and some other registries have.
func (b *Backend) ImageSearch(ctx context.Context, term string, limit int, f dockerapi.Filters, auth *registry.AuthConfig) ([]registry.SearchResult, error) {
	keep, err := searchFilter(f)
	if err != nil {
		return nil, err
	}
	host, word := searchTerm(term)
	hosts, err := b.parts.RegistryHosts(host)
	if err != nil {
		return nil, err
	}
	home := hosts[len(hosts)-1] // the ones before are mirrors: they hold images and know no others
	limit = cmp.Or(limit, defaultSearchLimit)
	u := url.URL{Scheme: home.Scheme, Host: home.Host, Path: "/v1/search", RawQuery: url.Values{"q": {word}, "n": {strconv.Itoa(limit)}}.Encode()}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, errkind.Invalid("search %q: %v", term, err)
	}
	if auth != nil && auth.Username != "" {
		r.SetBasicAuth(auth.Username, auth.Password)
	}
	resp, err := home.Client.Do(r)
	if err != nil {
		return nil, errkind.Unavailable("search registry %s: %v", host, err)
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return nil, errkind.NotBuilt("registry %s has no search: look at its web page, or name the image", host)
	default:
		return nil, errkind.Unavailable("search registry %s: it answers %s", host, resp.Status)
	}
	var found registry.SearchResults
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxSearchAnswer)).Decode(&found); err != nil {
		return nil, errkind.Unavailable("search registry %s: its answer is not a list of images: %v", host, err)
	}
	out := slices.DeleteFunc(found.Results, func(r registry.SearchResult) bool { return !keep(r) })
	return out[:min(len(out), limit)], nil
}

// searchTerm takes a registry off the beginning of a term: "registry.example:5000/web".
func searchTerm(term string) (host, word string) {
	first, rest, ok := strings.Cut(term, "/")
	if !ok || !strings.ContainsAny(first, ".:") && first != "localhost" {
		return hubSearchHost, strings.TrimPrefix(term, "library/")
	}
	if first == "docker.io" || first == hubSearchHost {
		return hubSearchHost, strings.TrimPrefix(rest, "library/")
	}
	return first, rest
}

func searchFilter(f dockerapi.Filters) (func(registry.SearchResult) bool, error) {
	stars := 0
	for _, s := range f["stars"] {
		n, err := strconv.Atoi(s)
		if err != nil {
			return nil, errkind.Invalid("invalid filter 'stars=%s'", s)
		}
		stars = max(stars, n)
	}
	want := map[string]bool{}
	for _, key := range []string{"is-official", "is-automated"} {
		for _, v := range f[key] {
			on, err := strconv.ParseBool(v)
			if err != nil || len(f[key]) > 1 {
				return nil, errkind.Invalid("invalid filter '%s=%s'", key, v)
			}
			want[key] = on
		}
	}
	official, byOfficial := want["is-official"]
	return func(r registry.SearchResult) bool {
		return r.StarCount >= stars && (!byOfficial || r.IsOfficial == official) && !want["is-automated"] // registries have none any more
	}, nil
}
