package access

import (
	"testing"

	"skein/manager/api"
)

func TestBuildsNeedTheMetadataGrant(t *testing.T) {
	for _, tc := range []struct {
		name   string
		grants []string
		want   bool
	}{
		{name: "no grant"},
		{name: "another label", grants: []string{"label:skein.priority=high"}},
		{name: "the grant of services", grants: []string{"label:skein.cloud.metadata=allow"}, want: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			builds := &Builds{user: &api.User{Grants: tc.grants}}
			if got := builds.AllowsMetadata(); got != tc.want {
				t.Errorf("got %t, want %t", got, tc.want)
			}
		})
	}
}
