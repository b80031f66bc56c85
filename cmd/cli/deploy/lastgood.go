package deploy

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
)

// ReturnToLastGood makes Docker's service rollback, when it runs next, return to the last version that worked.
func ReturnToLastGood(c daemon.Client, docker *command.DockerCli, cmd *cobra.Command) error {
	yes, _ := cmd.Flags().GetBool("yes")
	return command.WithAPIClient(&lastGoodClient{APIClient: docker.Client(), daemon: c, cmd: cmd, ask: !yes && output.CanAsk(cmd)})(docker)
}

// lastGoodClient sits between Docker's command and the daemon.
type lastGoodClient struct {
	client.APIClient
	daemon daemon.Client
	cmd    *cobra.Command
	ask    bool // a person is there to answer

	isConfirmed bool // so that a rollback which has lost a race does not ask again
}

func (c *lastGoodClient) ServiceUpdate(ctx context.Context, id string, o client.ServiceUpdateOptions) (result client.ServiceUpdateResult, _ error) {
	current, err := c.currentRevision(id)
	if err != nil {
		return result, err
	}
	if current.LastGood == nil {
		// A job has no last good version, only its previous spec.
		return c.APIClient.ServiceUpdate(ctx, id, o)
	}
	request := endpoint.RollbackRequest{To: *current.LastGood, Version: o.Version.Index, LastGood: true}
	if request.To == 0 && current.Adjusts {
		if err := c.confirmUndoOfAdjustment(o.Spec.Name); err != nil {
			return result, err
		}
		c.isConfirmed = true
		return c.APIClient.ServiceUpdate(ctx, id, o)
	}
	if request.To == 0 {
		return result, fmt.Errorf(`service %s has no earlier good version: "skein service history %[1]s" lists the revisions that --to takes`, o.Spec.Name)
	}
	err = c.daemon.Ask(c.cmd, http.MethodPost, "/skein/services/"+id+"/rollback", request, &result)
	return result, err
}

func (c *lastGoodClient) currentRevision(id string) (endpoint.Revision, error) {
	var newest []endpoint.Revision
	if err := c.daemon.Get(c.cmd, "/skein/services/"+id+"/revisions?limit=1", &newest); err != nil || len(newest) == 0 {
		return endpoint.Revision{}, err
	}
	return newest[0], nil
}

// revisionOf returns the one that ServiceUpdate would return to, or 0 for the previous spec.
func (c *lastGoodClient) revisionOf(id string) uint64 {
	current, _ := c.currentRevision(id) // ServiceUpdate reports the error.
	if current.LastGood == nil {
		return 0
	}
	return *current.LastGood
}

// confirmUndoOfAdjustment announces that scaling or a rotation is the only change left to roll back.
func (c *lastGoodClient) confirmUndoOfAdjustment(service string) error {
	if c.isConfirmed {
		return nil
	}

	fmt.Fprintf(output.Wrapped(c.cmd.ErrOrStderr()), "warning: service %s has no earlier good version, so this undoes its last scaling or secret rotation\n", service)
	if !c.ask {
		return nil
	}
	yes, err := output.Confirm(c.cmd, "Continue?")
	if yes || err != nil {
		return err
	}
	return errors.New("nothing was changed")
}
