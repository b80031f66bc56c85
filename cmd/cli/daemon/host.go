package daemon

import (
	"errors"
	"runtime"
	"strings"
)

// DefaultHost is where a machine's daemon listens unless told otherwise.
const DefaultHost = "unix:///run/skein/skein.sock"

// chooseHost says which daemon docker's verbs talk to: the flag -H, SKEIN_HOST, DOCKER_HOST, or this machine's. An empty result leaves it to
// the context that the command line names, or Skein's current one. Docker's current context counts for nothing: it names docker daemons, and a command
// that means Skein must never reach one by surprise.
func chooseHost(flag []string, dockerContext string, getenv func(string) string) (string, error) {
	if dockerContext != "" && dockerContext != "default" {
		if len(flag) > 0 {
			return "", errors.New("conflicting options: --host and --context both name a daemon: give one of them")
		}
		return "", nil
	}
	host := DefaultHost
	switch {
	case len(flag) > 0:
		host = flag[0]
	case getenv("SKEIN_HOST") != "":
		host = getenv("SKEIN_HOST")
	case getenv("DOCKER_HOST") != "":
		host = getenv("DOCKER_HOST")
	}
	if strings.HasPrefix(host, "/") {
		host = "unix://" + host
	}
	return host, nil
}

// CannotConnect is the message for a daemon that does not answer. The cause may be empty.
func CannotConnect(host, cause string) string {
	if cause != "" {
		host += " (" + cause + ")"
	}
	advice := `Start it with "skein daemon", or name another with -H or SKEIN_HOST ("skein dev ls" lists the nodes of a development cluster)`
	if runtime.GOOS != "linux" {
		advice = "A daemon runs on Linux: set one up with \"skein machine add USER@HOST\", or name one with -H or SKEIN_HOST, as ssh://USER@HOST"
	}
	if strings.HasPrefix(host, "tcp://") {
		advice = `Managers take TCP only after "skein cluster set api.port=PORT", and your provider's firewall must allow that port`
	}
	return "cannot connect to the Skein daemon at " + host + ": is it running? " + advice
}
