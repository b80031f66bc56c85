package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMissingCredentialHelper(t *testing.T) {
	config := t.TempDir()
	if err := os.WriteFile(filepath.Join(config, "config.json"), []byte(`{"credsStore":"desktop"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"SKEIN_HOST=unix://" + serve(t), "DOCKER_CONFIG=" + config}

	for _, c := range []struct {
		name           string
		code, warnings int
	}{
		{name: "pull busybox", warnings: 1},
		{name: "run -d --name r --pull always busybox", warnings: 1},
		{name: "ps"},
		{name: "service create -d --with-registry-auth busybox", code: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := skein(t, env, strings.Fields(c.name)...)
			if got.code != c.code || strings.Count(got.out, "is not installed") != c.warnings {
				t.Errorf("exit code %d:\n%s", got.code, got.out)
			}
		})
	}
}
