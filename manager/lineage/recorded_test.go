package lineage

import (
	"crypto/sha256"
	"fmt"
	"testing"
)

// Clusters have stored these digests. Never record them anew.
func TestStoredDigestsStayTheSame(t *testing.T) {
	for _, test := range []struct{ name, spec, want string }{
		{"empty", `{}`, "b1fc3e31fdeb0433 c55d182105c8eacfb2cc21e411f5ca4a"},
		{
			"lists and defaults",
			`{"TaskTemplate":{"ContainerSpec":{"Image":"web:1","Env":["B=<1>","A"],"DNSConfig":{"Nameservers":["1.1.1.1"]},
				"Mounts":[{"Type":"volume","Source":"data","Target":"/data","VolumeOptions":{"Labels":{"skein.volume.stack":"shop"}}}]},
				"Placement":{"Constraints":["node.role==worker"]},"RestartPolicy":{"MaxAttempts":3},"LogDriver":{}},
			"EndpointSpec":{"Ports":[{"TargetPort":80},{"TargetPort":53,"PublishedPort":53,"Protocol":"udp","PublishMode":"host"}]}}`,
			"c3b5731321e1477c b6cdf6055d35f09792d34c0c1d0de218",
		},
		{
			"routes and a rotated secret",
			`{"Labels":{"skein.routes":"a.test,b.test/api","skein.secrets.versions":"key=2"},"EndpointSpec":{"Mode":"dnsrr","Ports":[]},
			"TaskTemplate":{"ContainerSpec":{"Secrets":[{"SecretID":"k","SecretName":"key","File":{"Name":"key"}}]},"ForceUpdate":2}}`,
			"9a36e62db114d7dd 0aee3aca1018599525b3750519a5f1e1",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			spec := DecodeSpec([]byte(test.spec))

			got := fmt.Sprintf("%.8x %s", sha256.Sum256([]byte(FactsOf(spec).Fingerprint)), VersionOf(spec))

			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
