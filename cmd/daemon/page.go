package daemon

import (
	"context"
	"net/http"
	"path/filepath"

	"skein/agent/api/dockerapi"
	"skein/cmd/cli/ui"
	"skein/cmd/daemon/member"
)

// pageSocket, in the run directory, is where the team's page asks the API in the name of its visitors.
const pageSocket = "page.sock"

func (d *daemon) newPage() http.Handler {
	return ui.ForTeam(member.Page{Cluster: d.cluster, Probe: d.proxy.Probe}, d.gateway, "unix://"+filepath.Join(d.cfg.RunDir, pageSocket))
}

func (d *daemon) serveSessions(ctx context.Context) error {
	l, err := dockerapi.ListenUnix(filepath.Join(d.cfg.RunDir, pageSocket), "")
	if err != nil {
		return err
	}
	return dockerapi.Serve(ctx, l, d.monitor.observe(d.gateway.Sessions()), d.log.With("component", "api"))
}
