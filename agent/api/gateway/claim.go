package gateway

import (
	"net/url"

	"skein/manager/api"
	"skein/manager/api/project"
)

// claim returns who the client says it is, or "" for an authenticated user.
func (c *call) claim() string {
	if api.AuthorFrom(c.r.Context()).User != "" {
		return ""
	}
	return project.CleanClaim(c.r.Header.Get(project.ClaimHeader))
}

// passClaimOn puts the claim into the query for the leader. It replaces one that is there, so that history and audit log agree.
func (c *call) passClaimOn() {
	query, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil {
		return // The leader refuses it.
	}
	query.Del(project.QueryClaim)
	if claim := c.claim(); claim != "" {
		query.Set(project.QueryClaim, claim)
	}
	c.r.URL.RawQuery = query.Encode()
}
