package destination_test

import (
	"net/http"
	"strings"
	"testing"

	"skein/manager/api/backup/destination"
	"skein/manager/api/backup/destination/s3test"
)

func TestVersioningWarning(t *testing.T) {
	const (
		missing = "frees no space: add a lifecycle rule"
		expiry  = "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration>"
		keeps   = "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays><NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>"
	)
	rule := func(content string) string { return "<Rule><Status>Enabled</Status>" + content + "</Rule>" }
	for name, c := range map[string]struct{ versioning, rules, denied, want string }{
		"no versioning":             {},
		"suspended":                 {versioning: "Suspended"},
		"no rules":                  {versioning: "Enabled", want: missing},
		"a rule for the bucket":     {versioning: "Enabled", rules: rule(expiry)},
		"a rule for the prefix":     {versioning: "Enabled", rules: rule("<Prefix>x/</Prefix>") + rule("<Filter><Prefix>shop/</Prefix></Filter>"+expiry)},
		"a rule for another prefix": {versioning: "Enabled", rules: rule("<Prefix>logs/</Prefix>" + expiry), want: missing},
		"a rule for a part":         {versioning: "Enabled", rules: rule("<Filter><And><Prefix>shop/a</Prefix></And></Filter>" + expiry), want: missing},
		"a rule for a tag":          {versioning: "Enabled", rules: rule("<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>" + expiry), want: missing},
		"a rule for small objects":  {versioning: "Enabled", rules: rule("<Filter><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter>" + expiry), want: missing},
		"a rule that keeps one":     {versioning: "Enabled", rules: rule(keeps), want: missing},
		"a rule for current ones":   {versioning: "Enabled", rules: rule("<Expiration><Days>7</Days></Expiration>"), want: missing},
		"a rule that is off":        {versioning: "Enabled", rules: "<Rule><Status>Disabled</Status>" + expiry + "</Rule>", want: missing},
		"the key may not ask":       {versioning: "Enabled", denied: "versioning"},
		"the key may not see rules": {versioning: "Enabled", denied: "lifecycle", want: "cannot read its lifecycle rules"},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t)
			s.Versioning, s.LifecycleRules = c.versioning, c.rules
			s.Fail = func(r *http.Request) string {
				if r.URL.Query().Has(c.denied) {
					return "AccessDenied"
				}
				return ""
			}
			got, err := bucket(t, "s3://"+s3test.Name+"/shop/").VersioningWarning(t.Context())
			if err != nil || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

func TestBucketOfRepository(t *testing.T) {
	for repository, want := range map[string]string{
		"s3:s3.example.com/backups":              "s3://backups/",
		"s3://s3.example.com/backups/shop/":      "s3://backups/shop/",
		"s3:http://example.com:9000/backups/a/b": "s3://backups/a/b/",
		"s3:s3.example.com":                      "",
		"b2:backups:shop":                        "",
		"/mnt/restic":                            "",
	} {
		b, ok := (&destination.Restic{Repository: repository}).Bucket()
		if ok != (want != "") || (ok && b.Path("") != want) {
			t.Errorf("%s: got %s, %v; want %q", repository, b.Path(""), ok, want)
		}
	}
}
