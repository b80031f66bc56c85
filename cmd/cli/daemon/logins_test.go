package daemon

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/cli/cli/config/configfile"
)

func TestLoginsWithoutHelper(t *testing.T) {
	programs := t.TempDir()
	t.Setenv("PATH", programs)
	if err := os.WriteFile(filepath.Join(programs, "docker-credential-locked"), []byte("#!/bin/sh\nexit 1\n"), 0o700); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		name, store, variable, wantUser string
		helpers                         map[string]string
		wantError                       bool
	}{
		{name: "missing store", store: "desktop"},
		{name: "missing helper of the registry", store: "locked", helpers: map[string]string{dockerHubKey: "desktop"}},
		{name: "installed helper fails", store: "locked", wantError: true},
		{name: "login in the environment", store: "desktop", variable: `{"auths":{"` + dockerHubKey + `":{"auth":"YTpi"}}}`, wantUser: "a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("DOCKER_AUTH_CONFIG", c.variable)
			config := &configfile.ConfigFile{CredentialsStore: c.store, CredentialHelpers: c.helpers}

			user, _, err := Logins(config)("docker.io")
			if user != c.wantUser || (err != nil) != c.wantError {
				t.Errorf("got %q, %v", user, err)
			}
		})
	}
}
