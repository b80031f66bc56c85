package daemon

import (
	"net/http"
	"path"
	"runtime"
	"sync/atomic"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/version"
	"github.com/moby/moby/client"

	"skein/manager/api"
	"skein/manager/api/whois"
	"skein/runtime/errkind"
)

// UserAgent names this client and its version to daemons.
func UserAgent() string { return whois.Product(version.Version, runtime.GOOS) }

// versionCheck keeps a command from a daemon that is too old. It learns the version from the ping that precedes a command's first
// request anyway. Other responses do not count, because they may have been relayed from another node.
type versionCheck struct {
	refuses bool
	server  atomic.Value // the header Server of the latest ping
}

// RefuseOldDaemon has each request fail unsent if the daemon is from before the previous release. It must come before the client's first use.
func (c Client) RefuseOldDaemon() { c.session.versions.refuses = true }

// DaemonIsTooOld reports whether the daemon that has been reached is from before the previous release. It is for Docker's verbs, which
// work with any daemon.
func (c Client) DaemonIsTooOld() bool {
	if c.session == nil {
		return false
	}
	_, isTooOld := c.session.versions.daemonVersion()
	return isTooOld
}

// oldDaemonRefusal returns nil if the command may send requests.
func (c Client) oldDaemonRefusal() error {
	if c.session == nil {
		return nil
	}
	return c.session.versions.refusal()
}

func (v *versionCheck) daemonVersion() (_ string, isTooOld bool) {
	server, _ := v.server.Load().(string) // There is none before the first ping.
	return whois.TooOld(server)
}

func (v *versionCheck) refusal() error {
	found, isTooOld := v.daemonVersion()
	if !isTooOld || !v.refuses {
		return nil
	}
	return errkind.Precondition("the daemon has version %.40s, but this skein client has %s and needs a daemon of %s or later: nothing was changed\n"+
		`Upgrade to %[3]s first: with skein %[3]s, run "skein upgrade" and "skein swarm upgrade --finish". Then run "skein upgrade" with this client.`,
		found, version.Version, api.PreviousRelease)
}

// watchDockerClient is for a daemon that is dialled directly. Only Docker's client pings that one.
func (v *versionCheck) watchDockerClient(docker *command.DockerCli) error {
	isPing := func(req *http.Request) bool { return path.Base(req.URL.Path) == "_ping" }

	return command.WithAPIClientOptions(
		client.WithHTTPResponseHook(func(resp *http.Response) {
			if isPing(resp.Request) {
				v.server.Store(resp.Header.Get("Server"))
			}
		}),
		client.WithHTTPRequestHook(func(*http.Request) error { return v.refusal() }),
	)(docker)
}
