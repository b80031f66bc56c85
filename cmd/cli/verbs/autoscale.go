package verbs

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/load"
	"skein/manager/api/printable"
)

const loadPath = "/skein/load"

var replicaTable = output.Table[load.Status]{
	Header: []string{"NAME", "REPLICAS", "MIN", "MAX", "CHANGED", "REASON"},
	Row: func(status load.Status) []string {
		s := status.Scaling
		if s == nil {
			return []string{status.Name, "-", "-", "-", "-", "not autoscaled"}
		}
		return []string{status.Name, fmt.Sprintf("%d/%d", s.Running, s.Replicas), strconv.Itoa(s.Min), strconv.Itoa(s.Max), printable.Time(s.Changed), s.Reason}
	},
}

var resourceTable = output.Table[load.Status]{
	Header: []string{"NAME", "MODE", "CPU", "RECOMMENDED CPU", "MEMORY", "RECOMMENDED MEMORY", "REASON"},
	Row: func(status load.Status) []string {
		r := status.Resources
		return []string{status.Name, r.Mode, allowanceCell(r.Current.CPU, load.FormatCPU), allowanceCell(r.Recommended.CPU, load.FormatCPU),
			allowanceCell(r.Current.Memory, load.FormatMemory), allowanceCell(r.Recommended.Memory, load.FormatMemory), r.Reason}
	},
}

func allowanceCell(a load.Allowance, format func(int64) string) string {
	cell := func(n int64) string {
		if n == 0 {
			return "-"
		}
		return format(n)
	}
	return cell(a.Reservation) + "/" + cell(a.Limit)
}

// AutoscaleCommand is "autoscale".
func AutoscaleCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "autoscale", Short: "Show how replicas and resources follow the load",
		Example: "  skein service update --label-add skein.autoscale.max=10 --label-add skein.autoscale.cpu=60% web\n  skein autoscale ls\n" +
			"  skein service update --label-add skein.resources.mode=recommend web\n  skein autoscale resources",
	}
	ls := listLoad(d, "ls", "List autoscaled services, with the reason for their replicas", replicaTable, func(s load.Status) bool { return s.Scaling == nil })
	ls.Aliases = []string{"list"}
	cmd.AddCommand(ls, daemon.InspectCommand(d, "Show all measurements of services", loadPath, replicaTable),
		listLoad(d, "resources", "List present and recommended resources, as RESERVATION/LIMIT", resourceTable, func(s load.Status) bool { return s.Resources == nil }))
	return cmd
}

func listLoad(d daemon.Client, use, short string, table output.Table[load.Status], skip func(load.Status) bool) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions}
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var all []load.Status
		if err := d.Get(cmd, loadPath, &all); err != nil {
			return err
		}
		return table.Print(cmd.OutOrStdout(), o, slices.DeleteFunc(all, skip))
	}
	return cmd
}
