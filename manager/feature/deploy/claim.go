package deploy

import (
	"skein/manager/api/project"
	"skein/manager/feature"
)

// ClaimOf returns the person whom a request without a user names. It checks again, because any node may have sent the query.
func ClaimOf(r feature.Request) string {
	if r.Author.User != "" {
		return ""
	}
	return project.CleanClaim(r.Query.Get(project.QueryClaim))
}
