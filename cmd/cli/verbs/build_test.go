package verbs

import (
	"reflect"
	"testing"

	"github.com/spf13/pflag"

	"skein/runtime/build/client"
)

// TestBuildFlags: what a flag becomes; package build has a case for what that does.
func TestBuildFlags(t *testing.T) {
	t.Setenv("FROM_HERE", "value")
	for _, tc := range []struct {
		args []string
		want client.Options
		bad  bool
	}{
		{args: []string{"-t", "a", "--tag=b:1", "-f", "-", "--target", "x", "--no-cache", "--pull", "--platform", "linux/amd64,linux/arm64"},
			want: client.Options{Tags: []string{"a", "b:1"}, Dockerfile: "-", Target: "x", NoCache: true, Pull: true, Platforms: []string{"linux/amd64", "linux/arm64"}}},
		{args: []string{"--build-arg", "A=b=c", "--build-arg", "FROM_HERE", "--build-arg", "FROM_NOWHERE"}, want: client.Options{Args: map[string]string{"A": "b=c", "FROM_HERE": "value"}}},
		{args: []string{"--label", "a=1", "--label", "b", "--annotation", "c=2"}, want: client.Options{Labels: map[string]string{"a": "1", "b": ""}, Annotations: map[string]string{"c": "2"}}},
		{args: []string{"--network", "none", "--add-host", "db:10.0.0.1", "--ulimit", "nofile=5"}, want: client.Options{Network: "none", Hosts: []string{"db:10.0.0.1"}, Ulimits: []string{"nofile=5"}}},
		{args: []string{"-m", "64m", "--shm-size", "1m", "--cpu-quota", "5", "--cpuset-cpus", "0,1"},
			want: client.Options{Resources: map[string]string{"memory": "67108864", "shm-size": "1048576", "cpuquota": "5", "cpusetcpus": "0,1"}}},
		{args: []string{"--provenance", "--sbom=generator=x", "--attest", "type=other,a=b"}, want: client.Options{Attestations: map[string]string{"provenance": "", "sbom": "generator=x", "other": "a=b"}}},
		{args: []string{"--attest", "type=provenance,mode=max", "--provenance=false"}},
		{args: []string{"--secret", "id=a,src=b", "--ssh", "default", "--cache-from", "x", "--cache-to", "type=inline", "-o", "dir", "--push", "--load"},
			want: client.Options{Secrets: []string{"id=a,src=b"}, SSH: []string{"default"}, CacheFrom: []string{"x"}, CacheTo: []string{"type=inline"}, Outputs: []string{"dir"}, Push: true, Load: true}},
		{args: []string{"--build-context", "more"}, bad: true},
		{args: []string{"--annotation", "=v"}, bad: true},
		{args: []string{"--attest", "provenance"}, bad: true},
	} {
		var f buildFlags
		fs := pflag.NewFlagSet("build", pflag.ContinueOnError)
		f.add(fs)
		if err := fs.Parse(tc.args); err != nil {
			t.Errorf("%q: %v", tc.args, err)
			continue
		}
		if err := f.complete(); (err != nil) != tc.bad {
			t.Errorf("%q: %v", tc.args, err)
		}
		if tc.want.Network == "" {
			tc.want.Network = "default"
		}
		got, want := reflect.ValueOf(f.Options), reflect.ValueOf(tc.want)
		for i := range got.NumField() {
			g, w := got.Field(i), want.Field(i)
			if k := g.Kind(); (k == reflect.Map || k == reflect.Slice) && g.Len() == 0 && w.Len() == 0 {
				continue
			}
			if !tc.bad && !reflect.DeepEqual(g.Interface(), w.Interface()) {
				t.Errorf("%q: %s is %v, want %v", tc.args, got.Type().Field(i).Name, g, w)
			}
		}
	}
}
