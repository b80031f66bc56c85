package lineage

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"
)

func TestVersionsCompareParsedRoutes(t *testing.T) {
	type labels = map[string]string
	specWith := func(l labels) *swarm.ServiceSpec {
		return &swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: l}}
	}
	deployed := specWith(labels{"skein.routes": "a.test:8080"})

	for _, test := range []struct {
		name   string
		labels labels
		same   bool
	}{
		{"numbered", labels{"skein.routes.0.host": "a.test:8080"}, true},
		{"port given twice", labels{"skein.routes.0.host": "a.test:8080", "skein.routes.0.port": "8080"}, true},
		{"default spelt out", labels{"skein.routes": "a.test:8080", "skein.routes.sticky": "off"}, true},
		{"another port", labels{"skein.routes.0.host": "a.test:8080", "skein.routes.0.port": "81"}, false},
		{"another option", labels{"skein.routes": "a.test:8080", "skein.routes.sticky": "on"}, false},
		{"streamed uploads", labels{"skein.routes": "a.test:8080", "skein.routes.buffer-uploads": "off"}, false},
		{"another label", labels{"skein.routes": "a.test:8080", "team": "a"}, false},
		{"no route", nil, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			spec := specWith(test.labels)
			if got := SameVersion(deployed, spec); got != test.same {
				t.Errorf("SameVersion is %v", got)
			}
			if asSpelt := versionDigest(spec); !MatchesStoredVersion(spec, asSpelt) {
				t.Error("the digest of an earlier release does not match")
			}
		})
	}
}

func TestStoredVersionWithoutStreamedUploadsMatches(t *testing.T) {
	spec := &swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: map[string]string{"skein.routes": "a.test:8080"}}}
	stored := VersionOf(spec)

	spec.Labels["skein.routes.buffer-uploads"] = "off"
	if !MatchesStoredVersion(spec, stored) {
		t.Error("the digest of 0.15.0 does not match")
	}
}
