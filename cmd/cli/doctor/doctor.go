// Package doctor has the commands "skein doctor" and "skein why". The daemon makes their checks, in manager/diagnose.
package doctor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"

	dockercli "github.com/docker/cli/cli"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/runtime/reason"
)

// Command is "skein doctor".
func Command(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "doctor", Short: "Show what is wrong with this node and its cluster", Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		Long: "Check this node and, on a manager, all nodes, the network between them, services and certificates.\n" +
			"The exit code is 1 when there is a problem, and 0 when there is only advice.",
	}
	o := output.ListFlags(cmd)
	fix := cmd.Flags().Bool("fix", false, "Apply the fixes that neither restart a task nor lose data")
	offline := cmd.Flags().Bool("offline", false, "Do not ask registries whether images can be pulled")
	bundle := cmd.Flags().String("bundle", "", "Write a report for support to this new `file`, without secrets, logs or environment values")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := findingTable.Print(io.Discard, o, nil); err != nil { // refuses wrong flags before anything is done
			return err
		}
		e, err := examine(cmd, d, *offline, *bundle != "")
		if err != nil {
			return err
		}
		if err := refuseUnknownValues(o.Filters, e.Findings); err != nil {
			return err
		}

		if *bundle != "" {
			if err := writeBundle(*bundle, e.Bundle); err != nil {
				return fmt.Errorf("--bundle wants a new file: %w", err)
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "Wrote %s. It has names and addresses: read it before you send it.\n", printable.Line(*bundle))
		}
		found, _ := findingTable.Filter(o, e.Findings)
		if *fix {
			post := func(path string) error { return d.Ask(cmd, http.MethodPost, path, nil, nil) }
			found, err = mend(found, post, func() (checkup.Examination, error) { return examine(cmd, d, *offline, false) })
			found, _ = findingTable.Filter(o, found)
		}
		if o.IsTable() {
			err = errors.Join(err, printFindings(cmd.OutOrStdout(), found))
		} else {
			err = errors.Join(err, findingTable.Print(cmd.OutOrStdout(), o, found))
		}
		return verdict(found, err)
	}
	return cmd
}

func examine(cmd *cobra.Command, d daemon.Client, offline, bundle bool) (e checkup.Examination, err error) {
	err = d.Get(cmd, fmt.Sprintf("%s?offline=%t&bundle=%t", endpoint.Doctor.Path, offline, bundle), &e)
	switch {
	case reason.Is(err, reason.NoDaemon):
		e.Findings = []checkup.Finding{checkup.NoDaemon(err)}
	case reason.Is(err, reason.UnknownToken):
		e.Findings = []checkup.Finding{checkup.RefusedToken(err)}
	default:
		return e, err
	}
	e.Bundle, err = json.Marshal(e)
	return e, err
}

func verdict(found []checkup.Finding, err error) error {
	if err == nil && checkup.HasProblem(found) {
		return dockercli.StatusError{StatusCode: 1}
	}
	return err
}

// mend applies the safe fixes and looks again. Findings that they removed are returned as done.
func mend(found []checkup.Finding, post func(path string) error, again func() (checkup.Examination, error)) (_ []checkup.Finding, failed error) {
	var tried []checkup.Finding
	for _, f := range found {
		if f.Fix.Safe == "" {
			continue
		}
		if err := post(f.Fix.Safe); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", f.Fix.Command, err))
		} else {
			tried = append(tried, f)
		}
	}
	if len(tried) > 0 {
		e, err := again()
		if err != nil {
			return found, errors.Join(failed, err)
		}
		found = e.Findings
	}
	for _, f := range tried {
		if f.Fix.Done = !slices.ContainsFunc(found, func(o checkup.Finding) bool { return o.Fix.Safe == f.Fix.Safe }); f.Fix.Done {
			found = append(found, f)
		}
	}
	return found, failed
}

func writeBundle(path string, bundle any) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	enc := json.NewEncoder(f)
	enc.SetIndent("", "  ")
	return errors.Join(enc.Encode(bundle), f.Close())
}
