package verbs

import (
	"errors"
	"testing"

	"github.com/spf13/cobra"

	"skein/manager/api/endpoint"
	"skein/runtime/reason"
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

func TestRepeatOutOfSequence(t *testing.T) {
	stale := reason.OutOfSequence.Mark(errors.New("the cluster has version 136 by now"))
	refused := errors.New("Error response from daemon: no leader elected")

	tests := []struct {
		name    string
		results []error // of each run
		want    error
	}{
		{name: "it works at once", results: []error{nil}},
		{name: "the cluster was written meanwhile", results: []error{stale, stale, nil}},
		{name: "another error", results: []error{refused}, want: refused},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			runs := 0
			command := &cobra.Command{RunE: func(*cobra.Command, []string) error {
				runs++
				return test.results[runs-1]
			}}
			command.SetContext(t.Context())
			RepeatOutOfSequence(command)

			if err := command.RunE(command, nil); !errors.Is(err, test.want) || runs != len(test.results) {
				t.Errorf("got %v after %d runs", err, runs)
			}
		})
	}
}
