package access

import (
	"testing"

	"skein/manager/api/alert"
)

func TestOnlyAdminsSeeTheAlertsOfTokens(t *testing.T) {
	for _, tc := range []struct {
		name, role, objectType string
		want                   bool
	}{
		{name: "an admin", role: "admin", objectType: alert.ObjectToken, want: true},
		{name: "a reader of the cluster", role: "read", objectType: alert.ObjectToken},
		{name: "a deployer", role: "deploy", objectType: alert.ObjectToken},
		{name: "a reader sees those of nodes", role: "read", objectType: "node", want: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for line, object := range map[string]Object{
				"GET /skein/alerts": {"ObjectType": tc.objectType},
				"GET /events":       {"Type": alert.EventType, "Actor": Object{"Attributes": Object{alert.AttributeObjectType: tc.objectType}}},
			} {
				_, shows, err := check(tc.role, "", line, "")
				if err != nil {
					t.Fatal(err)
				}
				if got := shows == nil || shows(object); got != tc.want {
					t.Errorf("%s shows it: %v, want %v", line, got, tc.want)
				}
			}
		})
	}
}
