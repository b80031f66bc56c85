package verbs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/site"
	"skein/runtime/backoff"
)

// switchStuck is how long a switch of encryption may make no progress.
const switchStuck = 30 * time.Second

// meshRows keeps one row for each node.
func meshRows(rows []endpoint.NetStatusRow) []endpoint.NetStatusRow {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r endpoint.NetStatusRow) bool { return r.Table != api.MeshTable })
	slices.SortFunc(rows, func(a, b endpoint.NetStatusRow) int { return cmp.Compare(a.Hostname, b.Hostname) })
	return rows
}

func readNodes(cmd *cobra.Command, d daemon.Client) ([]endpoint.NetStatusRow, error) {
	var rows []endpoint.NetStatusRow
	err := d.Get(cmd, endpoint.GetNetStatus.Path, &rows)
	if rows = meshRows(rows); err == nil && len(rows) == 0 {
		err = errors.New("the leader knows of no node yet: try again")
	}
	return rows, err
}

// planSwitch prints what the switch to on or off will do, or says why it cannot be.
func planSwitch(w io.Writer, nodes []endpoint.NetStatusRow, want string) error {
	if nodes[0].Encryption == want {
		return nil
	}
	way, last := fmt.Sprintf("through WireGuard, on UDP port %d or by a manager", api.CryptPort), "refuse plain VXLAN. Containers get a lower MTU"
	if want == "off" {
		way, last = "in plain VXLAN", "end the tunnel, and with it open exec and log streams to workers"
	}
	var notes []string
	for _, n := range nodes {
		switch {
		case want == "on" && n.CannotEncrypt != "":
			return fmt.Errorf("cannot turn encryption on: node %s: %s", n.Hostname, n.CannotEncrypt)
		case want == "off" && n.BehindNAT:
			notes = append(notes, n.Hostname+" calls through NAT: without encryption other nodes must reach it at "+n.Addr)
		case !n.Live:
			notes = append(notes, n.Hostname+" is down: it is cut off from the others until it hears from a manager")
		case want == "off" && site.PublicText(n.Addr):
			notes = append(notes, n.Hostname+" has a public address: its traffic can be read and forged on the way")
		}
	}
	fmt.Fprintf(w, "Plan: turn encryption %s. No task restarts.\n  1. Each of %d nodes tries every other %s.\n"+
		"  2. Each pair that gets through sends that way.\n  3. When all do, they %s.\n", want, len(nodes), way, last)
	for _, note := range checkup.Few(notes) {
		fmt.Fprintln(w, "WARNING:", printable.Line(note))
	}
	return nil
}

// awaitSwitch returns when all live nodes have applied the end of the switch. One to plain text that does not get there is taken back.
func awaitSwitch(cmd *cobra.Command, d daemon.Client, want string) error {
	waits := ""
	for moved := time.Now(); time.Since(moved) < switchStuck; {
		nodes, err := readNodes(cmd, d)
		switch {
		case err != nil: // the next leader goes on
			waits = "\n  " + err.Error()
		case nodes[0].Encryption == want && !slices.ContainsFunc(nodes, func(n endpoint.NetStatusRow) bool { return n.Live && n.Applied < n.Desired }):
			fmt.Fprintf(cmd.OutOrStdout(), "Encryption between nodes is %s.\n", want)
			return nil
		case waiting(nodes) != waits:
			waits, moved = waiting(nodes), time.Now()
		}
		if err := backoff.Sleep(cmd.Context(), 200*time.Millisecond); err != nil {
			return err
		}
	}
	if want == "on" {
		return fmt.Errorf("encryption is not on for all nodes yet:%s\nThey go on in plain text and keep trying: see \"skein net status\"", waits)
	}
	err := changeOptions(cmd, d, func(labels map[string]string) error { labels[site.LabelEncryption] = "on"; return nil })
	return cmp.Or(err, fmt.Errorf("encryption stays on, since plain VXLAN does not get through:%s\nOpen the data path port (UDP 4789) between them", waits))
}

// waiting has a line for each of the first nodes that hold a switch up.
func waiting(nodes []endpoint.NetStatusRow) string {
	var lines []string
	for _, n := range nodes {
		if text := n.Waiting(); text != "" {
			lines = append(lines, printable.Line(text))
		}
	}
	return strings.Join(append([]string{""}, checkup.Few(lines)...), "\n  ")
}
