package daemon

import (
	"os"
	"strings"

	"github.com/docker/cli/cli/command"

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
