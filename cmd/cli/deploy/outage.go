package deploy

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"

	"skein/cmd/cli/daemon"
	"skein/manager/api/printable"
	"skein/runtime/backoff"
	"skein/runtime/reason"
)

// This file carries requests that change nothing through a change of leader or a restart of the daemon.

const retryPause = 500 * time.Millisecond

// read is Ask for a request that changes nothing.
func (r *run) read(method, path string, body, into any) error {
	return r.retryRead(func() error { return r.Repeatable().Ask(r.cmd, method, path, body, into) })
}

// retryRead repeats a request for up to outageLimit while the managers cannot answer.
func (r *run) retryRead(request func() error) error {
	var since time.Time
	for {
		err := request()
		if err == nil {
			r.reachedManager = true
			return nil
		}
		if !r.isOutage(err) {
			return err
		}
		if errdefs.IsUnavailable(err) && !reason.Is(err, reason.NoLeader) {
			// The daemon does not know that the request only reads, and would leave open whether it was carried out.
			err = errdefs.ErrUnavailable.WithMessage(`the cluster's leader did not answer; if that lasts, run "skein doctor"`)
		}
		if since.IsZero() {
			since = time.Now()
			r.announceRetries(err)
		}
		if time.Since(since) > outageLimit {
			return err
		}
		if err := backoff.Sleep(r.cmd.Context(), retryPause); err != nil {
			return err
		}
	}
}

func (r *run) announceRetries(err error) {
	fmt.Fprintf(r.cmd.ErrOrStderr(), "%s\nTrying again for up to %v.\n", printable.Text(daemon.WithOwnCommands(err.Error())), outageLimit)
}

// isOutage reports whether waiting may help. A wrong host fails at once, and so does a node that is no manager, although Docker's API
// calls that "unavailable" too.
func (r *run) isOutage(err error) bool {
	if reason.Is(err, reason.NoDaemon) || client.IsErrConnectionFailed(err) {
		return r.reachedManager
	}
	if !errdefs.IsUnavailable(err) {
		return false
	}
	if !r.reachedManager {
		var info struct {
			Swarm struct{ ControlAvailable bool }
		}
		r.reachedManager = reason.Is(err, reason.NoLeader) || r.Get(r.cmd, "/info", &info) == nil && info.Swarm.ControlAvailable
	}
	return r.reachedManager
}

// patientDocker is Docker, with a client whose reads go through retryRead.
func (r *run) patientDocker() (command.Cli, error) {
	docker, err := r.Docker(r.cmd)
	return patientCLI{docker, r}, err
}

type patientCLI struct {
	command.Cli
	run *run
}

func (c patientCLI) Client() client.APIClient { return patientClient{c.Cli.Client(), c.run} }

// patientClient repeats the reads that prepare a deploy. It uses what has been read ahead, which Docker's client cannot.
type patientClient struct {
	client.APIClient
	run *run
}

func retried[T any](r *run, request func() (T, error)) (answer T, _ error) {
	err := r.retryRead(func() (err error) {
		answer, err = request()
		return err
	})
	return answer, err
}

func (c patientClient) ServiceList(ctx context.Context, o client.ServiceListOptions) (client.ServiceListResult, error) {
	if path := servicesPath(o.Filters); !o.Status && c.run.HasReadAhead(path) {
		var result client.ServiceListResult
		err := c.run.read(http.MethodGet, path, nil, &result.Items)
		return result, err
	}
	return retried(c.run, func() (client.ServiceListResult, error) { return c.APIClient.ServiceList(ctx, o) })
}

func (c patientClient) SecretList(ctx context.Context, o client.SecretListOptions) (client.SecretListResult, error) {
	return retried(c.run, func() (client.SecretListResult, error) { return c.APIClient.SecretList(ctx, o) })
}

func (c patientClient) NetworkInspect(ctx context.Context, name string, o client.NetworkInspectOptions) (client.NetworkInspectResult, error) {
	return retried(c.run, func() (client.NetworkInspectResult, error) { return c.APIClient.NetworkInspect(ctx, name, o) })
}

func (c patientClient) SecretInspect(ctx context.Context, name string, o client.SecretInspectOptions) (client.SecretInspectResult, error) {
	if path := secretPath(name); c.run.HasReadAhead(path) {
		var result client.SecretInspectResult
		err := c.run.read(http.MethodGet, path, nil, &result.Secret)
		return result, err
	}
	return retried(c.run, func() (client.SecretInspectResult, error) { return c.APIClient.SecretInspect(ctx, name, o) })
}

func (c patientClient) ConfigInspect(ctx context.Context, name string, o client.ConfigInspectOptions) (client.ConfigInspectResult, error) {
	if path := configPath(name); c.run.HasReadAhead(path) {
		var result client.ConfigInspectResult
		err := c.run.read(http.MethodGet, path, nil, &result.Config)
		return result, err
	}
	return retried(c.run, func() (client.ConfigInspectResult, error) { return c.APIClient.ConfigInspect(ctx, name, o) })
}

func (c patientClient) ImageInspect(ctx context.Context, image string, o ...client.ImageInspectOption) (client.ImageInspectResult, error) {
	if path := localImagePath(image); len(o) == 0 && c.run.HasReadAhead(path) {
		var result client.ImageInspectResult
		err := c.run.read(http.MethodGet, path, nil, &result.InspectResponse)
		return result, err
	}
	return c.APIClient.ImageInspect(ctx, image, o...)
}
