package deploy

import (
	"skein/manager/api/project"
	"skein/manager/feature"
)

// ClaimOf returns the person whom a request without a user names. It checks again, because an older daemon passes any query on.
func ClaimOf(r feature.Request) string {
	if r.Author.User != "" {
		return ""
	}
	return project.CleanClaim(r.Query.Get(project.QueryClaim))
}
