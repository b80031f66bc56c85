package daemon

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"

	"github.com/distribution/reference"
	"github.com/docker/cli/cli/config/configfile"
)

// dockerHubKey is the name of Docker Hub in Docker's configuration.
const dockerHubKey = "https://index.docker.io/v1/"

// reportedHelpers has the missing programs that this process has warned of. A deploy has many builds, and each asks many times.
var reportedHelpers sync.Map

// Logins gives a build the user's logins at registries.
func Logins(config *configfile.ConfigFile) func(host string) (user, secret string, err error) {
	return func(host string) (string, string, error) {
		if warnIfHelperMissing(config, host) {
			return "", "", nil
		}

		c, err := config.GetAuthConfig(host)
		if c.IdentityToken != "" {
			return "", c.IdentityToken, err
		}
		return c.Username, c.Password, err
	}
}

// SkipMissingHelper lets one of Docker's verbs go on without a login if the credential helper for its image is not installed.
// The configuration must not be saved afterwards.
func SkipMissingHelper(config *configfile.ConfigFile, image string) {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil || !warnIfHelperMissing(config, reference.Domain(named)) {
		return
	}

	config.CredentialsStore = ""
	config.CredentialHelpers = nil
	clear(config.AuthConfigs) // Otherwise a password from before the helper would be sent.
}

// warnIfHelperMissing reports whether the login at a registry needs a credential helper that is not installed.
func warnIfHelperMissing(config *configfile.ConfigFile, host string) bool {
	if host == "docker.io" || host == "index.docker.io" {
		host = dockerHubKey
	}
	helper, hasOwn := config.CredentialHelpers[host]
	if !hasOwn {
		helper = config.CredentialsStore
	}
	if helper == "" {
		return false
	}

	program := "docker-credential-" + helper
	if _, err := exec.LookPath(program); !errors.Is(err, exec.ErrNotFound) {
		return false
	}
	if _, err := config.GetAuthConfig(host); err == nil {
		return false // DOCKER_AUTH_CONFIG has the login.
	}

	if _, reported := reportedHelpers.LoadOrStore(program, true); !reported {
		fmt.Fprintf(os.Stderr, "WARNING: the credential helper %q is not installed, so its logins are not used. Install it, or remove it from %s\n",
			program, config.Filename)
	}
	return true
}
