package daemon

import (
	"os"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config/configfile"

	"skein/manager/api/account"
)

const (
	tokenEnv   = "SKEIN_TOKEN"
	headersEnv = "DOCKER_CUSTOM_HEADERS"
)

// Token is the user's token: that of SKEIN_TOKEN, or else the one that docker is set to send.
func Token(docker command.Cli) (token string, ok bool) {
	if token, ok = os.LookupEnv(tokenEnv); ok {
		return token, true
	}
	for pair := range strings.SplitSeq(os.Getenv(headersEnv), ",") {
		name, value, _ := strings.Cut(pair, "=")
		if strings.EqualFold(strings.TrimSpace(name), account.TokenHeader) {
			return value, true
		}
	}
	token, ok = docker.ConfigFile().HTTPHeaders[account.TokenHeader]
	return token, ok
}

// passToken has docker's verbs send SKEIN_TOKEN. Their configuration would be another way, but login writes that to disk.
func passToken() error {
	token, ok := os.LookupEnv(tokenEnv)
	if !ok {
		return nil
	}
	return os.Setenv(headersEnv, strings.TrimPrefix(os.Getenv(headersEnv)+","+account.TokenHeader+"="+token, ","))
}

// Logins gives a build the user's logins at registries.
func Logins(config *configfile.ConfigFile) func(host string) (user, secret string, err error) {
	return func(host string) (string, string, error) {
		c, err := config.GetAuthConfig(host)
		if c.IdentityToken != "" {
			return "", c.IdentityToken, err
		}
		return c.Username, c.Password, err
	}
}
