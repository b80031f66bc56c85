package plan

import (
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api/redact"
)

func TestAdviceForAPreviewKeepsItsNames(t *testing.T) {
	for _, test := range []struct{ name, source, value string }{
		{"a variable", "BASIC_AUTH_USER_INFO", "USER_INFO"},
		{"a secret", "secret:stripe_key", "stripe_key"},
		{"a file", "file:config/prod.yml", "config/prod.yml"},
	} {
		t.Run(test.name, func(t *testing.T) {
			values := &redact.Values{Confidential: []string{test.value}}

			err := hideValues(values, errLeaks("shop--pr-1", "shop", map[string][]string{test.source: {"web"}}))

			if !strings.HasSuffix(err.Error(), "skein preview allow shop "+test.source) || !errdefs.IsInvalidArgument(err) {
				t.Errorf("got %v", err)
			}
		})
	}
}
