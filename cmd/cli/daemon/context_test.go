package daemon

import "testing"

func TestWhichContextsLeadToSkein(t *testing.T) {
	for _, tc := range []struct {
		name   string
		record Context
		want   bool
	}{
		{name: "made by docker", record: Context{Host: "ssh://a"}},
		{name: "Docker's socket", record: Context{Host: "unix:///run/docker.sock"}},
		{name: "Skein's socket", record: Context{Host: "ssh://a/run/skein/skein.sock"}, want: true},
		{name: "never used", record: Context{CreatedBySkein: true}, want: true},
		{name: "has reached a swarm", record: Context{CreatedBySkein: true, Cluster: Cluster{ID: "a"}}},
		{name: "has reached a manager", record: Context{Cluster: Cluster{ID: "a", Recovered: NeverRecovered}}, want: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := tc.record.leadsToSkein(); got != tc.want {
				t.Errorf("got %t, want %t", got, tc.want)
			}
		})
	}
}
