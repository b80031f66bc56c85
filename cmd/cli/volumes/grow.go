package volumes

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/docker/go-units"
	docker "github.com/moby/moby/api/types/volume"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

func growCommand(d daemon.Client) *cobra.Command {
	return &cobra.Command{
		Use: "grow VOLUME SIZE", Short: "Expand a cluster volume (CSI, experimental)", Args: cobra.ExactArgs(2), Example: "  skein volume grow shop_pg 20G",
		ValidArgsFunction: daemon.Complete(d, endpoint.ListCSIVolumes.Path, func(v docker.Volume) string { return v.Name }),
		RunE: func(cmd *cobra.Command, args []string) error {
			size, err := units.RAMInBytes(args[1])
			if err != nil {
				return errkind.Invalid("%v: want a size such as 20G", err)
			}
			var v docker.Volume
			path := endpoint.ListCSIVolumes.Path + "/" + url.PathEscape(args[0])
			if err := d.Get(cmd, path, &v); err != nil {
				return err
			}
			to := volume.Change{Version: v.ClusterVolume.Version.Index, Spec: v.ClusterVolume.Spec}
			to.Spec.CapacityRange = &docker.CapacityRange{RequiredBytes: size}
			if err := d.Ask(cmd, http.MethodPost, path+"/update", to, nil); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "Expanding volume %s to %s. \"skein volume ls --cluster\" shows the new size when the driver is done.\n", v.Name, printable.Bytes(size))
			return err
		},
	}
}
