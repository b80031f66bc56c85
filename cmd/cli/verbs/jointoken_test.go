package verbs

import (
	"testing"

	"skein/manager/api/endpoint"
)

func TestValidTokensWarning(t *testing.T) {
	tests := []struct {
		name   string
		tokens []endpoint.JoinToken
		want   string
	}{
		{name: "no tokens"},
		{name: "all have ended", tokens: []endpoint.JoinToken{{ID: "a", State: "expired"}, {ID: "b", State: "used up"}, {ID: "c", State: "revoked"}}},
		{
			name: "both roles, without secrets",
			tokens: []endpoint.JoinToken{
				{ID: "a", Role: "worker", State: "good", Description: "cloud-init"},
				{ID: "b", Role: "worker", State: "expired"},
				{ID: "c", Role: "manager", State: "good", Token: "secret"},
			},
			want: "WARNING: these limited join tokens stay valid:\n  a  worker   cloud-init\n  c  manager\nTo revoke them: skein swarm join-token rm a c\n",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := validTokensWarning(test.tokens); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
