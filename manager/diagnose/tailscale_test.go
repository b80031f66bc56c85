package diagnose

import "testing"

func TestTailscaleBesideTheMesh(t *testing.T) {
	for _, c := range []struct{ name, member, want string }{
		{"same range", `{"MeshPool":"100.64.0.0/10","TailscaleDevice":"tailscale0"}`, "advice tailscale c$ tailscale set --netfilter-mode=off"},
		{"default mesh", `{"MeshPool":"10.192.0.0/10","TailscaleDevice":"tailscale0"}`, ""},
		{"no Tailscale", `{"MeshPool":"100.64.0.0/10"}`, ""},
		{"older node", `{}`, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld()
			set(w.reports["c"], `{"Member":`+c.member+`}`)

			if got := summary(w.doctor(t, true).Findings); got != c.want {
				t.Errorf("found %q, want %q", got, c.want)
			}
		})
	}
}
