package volumes

import (
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
	"skein/manager/api/memberset"
	"skein/manager/api/printable"
)

// checkMembers refuses to move the volumes of a node that is to be drained while a member there is held. A move stops its tasks at once.
func checkMembers(c daemon.Client, cmd *cobra.Command, nodeID string) error {
	if force, _ := cmd.Flags().GetBool("force"); force {
		return nil
	}
	var sets []memberset.Set
	err := c.Get(cmd, endpoint.ListMemberSets.Path, &sets)
	if errdefs.IsNotFound(err) || errdefs.IsNotImplemented(err) { // older managers have no sets
		return nil
	}
	if holds := memberset.LastingHolds(sets, nodeID); len(holds) > 0 {
		return fmt.Errorf("%s: bring it back first, or use --force", printable.Line(holds[0].String()))
	}
	return err
}
