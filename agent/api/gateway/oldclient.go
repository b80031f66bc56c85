package gateway

import (
	"strings"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/whois"
	"skein/runtime/errkind"
)

// refuseOldClient refuses a skein client from before the previous release. It may still ask which version the daemon has.
func (c *call) refuseOldClient() error {
	version, isTooOld := whois.TooOld(c.r.UserAgent())
	path := strings.TrimPrefix(c.r.URL.Path, c.route.Version)
	if !isTooOld || path == "/_ping" || path == "/version" {
		return nil
	}
	return errkind.New(dockerapi.ErrClientTooOld, "this skein client has version %.40s, but the daemon has %s and needs a client of %s or later: "+
		"install skein %[2]s where you run this command", version, c.Version, api.PreviousRelease)
}
