package destination

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"skein/manager/api/backup"
)

// VersioningWarning returns why deleting objects may free no space, and the fix; "" if it does, or if the bucket does not tell.
//
// With versioning, which object lock implies and Backblaze B2 always has, a delete only hides an object. Skein deletes no versions itself:
// they are the owner's protection against a stolen key.
func (b Bucket) VersioningWarning(ctx context.Context) (string, error) {
	c, err := b.connect()
	if err != nil {
		return "", err
	}
	versioning, err := c.GetBucketVersioning(ctx, b.bucket)
	switch {
	case declines(err):
		return "", nil
	case err != nil:
		return "", c.explain(err)
	case !versioning.Enabled():
		return "", nil
	}

	rule := fmt.Sprintf("a lifecycle rule that expires noncurrent versions (NoncurrentVersionExpiration) in %s", b.Path(""))
	rules, err := c.GetBucketLifecycle(ctx, b.bucket)
	switch {
	case err == nil && slices.ContainsFunc(rules.Rules, b.expiresVersions):
		return "", nil
	case err == nil || minio.ToErrorResponse(err).Code == "NoSuchLifecycleConfiguration":
		return fmt.Sprintf("bucket %s has versioning, so removing old backups frees no space: add %s", b.bucket, rule), nil
	case declines(err):
		return fmt.Sprintf("bucket %s has versioning, and the key cannot read its lifecycle rules: removing old backups frees space only with %s", b.bucket, rule), nil
	}
	return "", c.explain(err)
}

// declines reports whether the key may not ask a question, or the service does not know it.
func declines(err error) bool {
	status := minio.ToErrorResponse(err).StatusCode
	return status == http.StatusForbidden || status == http.StatusMethodNotAllowed || status == http.StatusNotImplemented
}

// expiresVersions reports whether a rule frees all deleted objects below the prefix.
func (b Bucket) expiresVersions(rule lifecycle.Rule) bool {
	filter, expiry := rule.RuleFilter, rule.NoncurrentVersionExpiration
	coversPrefix := strings.HasPrefix(b.prefix, cmp.Or(filter.And.Prefix, filter.Prefix, rule.Prefix))
	needsTags := !filter.Tag.IsEmpty() || len(filter.And.Tags) > 0
	// A lower bound on the size is fine, since small objects cost little.
	skipsLarge := filter.ObjectSizeLessThan > 0 || filter.And.ObjectSizeLessThan > 0
	// Each backup has a name of its own, so a rule that keeps some versions of each name keeps them all.
	expiresAll := expiry.NoncurrentDays > 0 && expiry.NewerNoncurrentVersions == 0
	return rule.Status == "Enabled" && coversPrefix && !needsTags && !skipsLarge && expiresAll
}

// Bucket returns the place of a repository that is in S3, with the key in Env.
func (r *Restic) Bucket() (Bucket, bool) {
	location, isS3 := strings.CutPrefix(r.Repository, "s3:")
	if !isS3 {
		return Bucket{}, false
	}
	if !strings.HasPrefix(location, "http://") && !strings.HasPrefix(location, "https://") {
		location = "https://" + strings.TrimPrefix(location, "//")
	}
	u, err := url.Parse(location)
	if err != nil {
		return Bucket{}, false
	}
	bucket, _, err := ParseBucket(strings.Trim(u.Path, "/") + "/")
	if err != nil {
		return Bucket{}, false
	}
	env := map[string]string{}
	for _, variable := range r.Env {
		name, value, _ := strings.Cut(variable, "=")
		env[name] = value
	}
	return bucket.With(backup.Account{
		Endpoint:  u.Scheme + "://" + u.Host,
		Region:    env["AWS_DEFAULT_REGION"],
		AccessKey: env["AWS_ACCESS_KEY_ID"],
		SecretKey: env["AWS_SECRET_ACCESS_KEY"],
	}), true
}
