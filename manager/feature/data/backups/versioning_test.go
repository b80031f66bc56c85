package backups

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"skein/manager/api/backup"
	"skein/manager/api/backup/destination/s3test"
	"skein/manager/feature"
)

func TestWarningFollowsTheBucket(t *testing.T) {
	w := newWorld(t)
	server := s3test.Start(t)
	server.Versioning = "Enabled"
	offsite := bucketTarget(server)
	offsite.RecoveryKey = w.key
	_, err := w.setTarget(t.Context(), feature.Request{Ref: "offsite"}, offsite)
	w.must(err)
	warning := func(query url.Values) string {
		list, err := w.listTargets(t.Context(), feature.Request{Query: query})
		w.must(err)
		return list[slices.IndexFunc(list, func(t backup.Target) bool { return t.Name == "offsite" })].Warning
	}
	if got := warning(nil); !strings.Contains(got, "NoncurrentVersionExpiration") {
		t.Errorf("without a rule: %q", got)
	}

	server.LifecycleRules = "<Rule><Status>Enabled</Status><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
	if got := warning(url.Values{"check": {"true"}}); got != "" {
		t.Errorf("with the rule: %q", got)
	}
	if got := warning(nil); got != "" {
		t.Errorf("stored after the check: %q", got)
	}
}
