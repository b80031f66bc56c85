package volumes

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
)

func historyCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "history [OPTIONS] VOLUME", Short: "List the recovery points of a volume: live copy, spares, standby copy and backups", Args: cobra.ExactArgs(1),
		ValidArgsFunction: daemon.Complete(d, volume.Path, func(v volume.Volume) string { return v.Name }),
	}
	options := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var history volume.History
		if err := d.Get(cmd, endpoint.GetVolumeHistory.Path+"?"+url.Values{"name": args}.Encode(), &history); err != nil {
			return err
		}
		for _, gap := range history.Gaps {
			fmt.Fprintln(cmd.ErrOrStderr(), "WARNING:", printable.Line(gap))
		}
		return historyTable.Print(cmd.OutOrStdout(), options, history.Points)
	}
	return cmd
}

var historyTable = output.Table[volume.Point]{
	Header: []string{"TIME", "KIND", "NODE", "TARGET", "VOLUMES", "DATA", "SIZE", "REVISION", "VERIFIED"},
	Row: func(p volume.Point) []string {
		var at, revision string
		if p.State == volume.Ready {
			at = "now"
		} else if !p.Time.IsZero() {
			at = p.Time.UTC().Format(time.RFC3339Nano)
		}
		if p.Revision > 0 {
			revision = strconv.FormatUint(p.Revision, 10)
		}
		kind := string(p.Kind)
		if p.Missing > 0 {
			kind += ", incomplete"
		} else if p.State != "" && p.State != volume.Ready {
			kind += ", " + string(p.State)
		}
		if p.Cluster != "" {
			kind += ", of cluster " + p.Cluster
		}
		// The identity of an anonymous volume may change while the data of the others stays.
		shown := max(0, slices.IndexFunc(p.Members, func(m volume.Member) bool { return !volume.IsUnnamedName(m.Name) }))
		return []string{at, kind, p.Node, p.Target, strings.Join(p.Names(), ", "), p.Members[shown].Identity, size(p.Size()), revision, string(p.Verified)}
	},
}
