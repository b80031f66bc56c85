package login

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/registry"
)

func TestGet(t *testing.T) {
	dir := t.TempDir()
	for name, script := range map[string]string{
		"good":  `read host; echo "{\"ServerURL\":\"$host\",\"Username\":\"$host\",\"Secret\":\"s$AWS_EC2_METADATA_DISABLED\"}"`,
		"token": `echo '{"Username":"<token>","Secret":"t"}'`,
		"fails": `echo "credentials not found in native keychain" >&2; exit 1`,
		"odd":   `echo hunter2`,
		"long":  `yes`,
	} {
		if err := os.WriteFile(filepath.Join(dir, "docker-credential-"+name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("AWS_EC2_METADATA_DISABLED", "")
	for _, c := range []struct {
		helper, host string
		cloud        bool
		want         registry.AuthConfig
		err          string
	}{
		{"good", "r.example", false, registry.AuthConfig{Username: "r.example", Password: "strue"}, ""},
		{"good", "r.example", true, registry.AuthConfig{Username: "r.example", Password: "s"}, ""},
		{"good", "docker.io", true, registry.AuthConfig{Username: "https://index.docker.io/v1/", Password: "s"}, ""},
		{"token", "r.example", false, registry.AuthConfig{IdentityToken: "t"}, ""},
		{"fails", "r.example", false, registry.AuthConfig{}, "credentials not found in native keychain"},
		{"odd", "r.example", false, registry.AuthConfig{}, "no credential"},
		{"long", "r.example", false, registry.AuthConfig{}, "gives none"},
		{"absent", "r.example", false, registry.AuthConfig{}, "executable file not found"},
		{"../good", "r.example", false, registry.AuthConfig{}, "want the NAME of a program"},
	} {
		got, err := AskHelper(t.Context(), c.helper, c.host, c.cloud)
		if got != c.want || (err == nil) != (c.err == "") || err != nil && (!strings.Contains(err.Error(), c.err) || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%s for %s: got %+v, %v; want %+v, %q", c.helper, c.host, got, err, c.want, c.err)
		}
	}
	if err := CheckHelper("a b"); !errdefs.IsInvalidArgument(err) {
		t.Errorf("a name with a space: %v", err)
	}
}
