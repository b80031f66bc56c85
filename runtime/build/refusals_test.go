package build

import (
	"context"
	"testing"
)

// stepRecorder is a Runner that runs nothing.
type stepRecorder struct{ started Step }

func (r *stepRecorder) Start(_ context.Context, s Step) (Container, error) {
	r.started = s
	return nil, nil
}

func TestConfinedStepsRejectMetadata(t *testing.T) {
	for _, tc := range []struct {
		name    string
		scope   Scope
		network string
		want    bool
	}{
		{name: "by default", want: true},
		{name: "not with the grant", scope: Scope{AllowMetadata: true}},
		{name: "not without a network", network: "none"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b := &Builder{id: "confined"}
			b.scope.Store(&tc.scope)
			recorder := &stepRecorder{}

			_, err := confinedRunner{recorder, b}.Start(t.Context(), Step{Network: tc.network})
			if got := recorder.started.RejectMetadata; err != nil || got != tc.want {
				t.Errorf("got %t, %v; want %t", got, err, tc.want)
			}
		})
	}
}

func TestConfinedSources(t *testing.T) {
	for _, tc := range []struct {
		name, source string
		allowed      bool
	}{
		{name: "the client's files", source: "local://context", allowed: true},
		{name: "HTTP", source: "http://files.test/a"},
		{name: "HTTPS", source: "https://files.test/a"},
		{name: "Git", source: "git://files.test/a.git"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b := &Builder{id: "confined"}
			if err := b.checkSource(t.Context(), tc.source); (err == nil) != tc.allowed {
				t.Errorf("got %v, want allowed: %t", err, tc.allowed)
			}
		})
	}
}
