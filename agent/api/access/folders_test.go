package access

import (
	"testing"

	"github.com/containerd/errdefs"
)

func TestBackupOfAFolderNeedsItsGrant(t *testing.T) {
	const status = "GET /skein/backups/status"
	former := leaderLists[status]
	t.Cleanup(func() { leaderLists[status] = former })
	leaderLists[status] = `[{"Name":"/srv/blog/up","Stack":"blog","Service":"web"},
		{"Name":"blog_cache","Stack":"blog","Service":"web"},{"Name":"blog_pg","Stack":"blog","Service":"db"}]`
	for body, needsGrant := range map[string]bool{
		`{"Stack":"blog"}`:             true,
		`{"Volumes":["/srv/blog/up"]}`: true,
		`{"Volumes":["blog_cache"]}`:   true,
		`{"Volumes":["blog_pg"]}`:      false,
	} {
		if _, _, err := check("deploy:blog", "", "POST /skein/backups/run", body); errdefs.IsPermissionDenied(err) != needsGrant {
			t.Errorf("%s without the grant: %v", body, err)
		}
		if _, _, err := check("deploy:blog", "path:/srv/blog/up", "POST /skein/backups/run", body); err != nil {
			t.Errorf("%s with the grant: %v", body, err)
		}
	}
}
