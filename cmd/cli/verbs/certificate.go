package verbs

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/certificate"
	"skein/manager/api/printable"
	"skein/runtime/backoff"
)

const (
	certificatesPath = "/skein/certificates"
	orderPoll        = 500 * time.Millisecond
)

// CertificateCommand returns the command with its verbs.
func CertificateCommand(d daemon.Client) *cobra.Command {
	table := output.Table[certificate.Status]{
		Header: []string{"NAME", "SOURCE", "STATE", "EXPIRES", "NEXT ORDER", "REASON"},
		Row: func(s certificate.Status) []string {
			return []string{s.Name, s.Source, s.State, printable.Time(s.NotAfter), printable.Time(s.NextAttempt), s.Reason}
		},
	}
	cmd := &cobra.Command{Use: "certificate", Short: "Manage the HTTPS certificates of routes"}
	cmd.AddCommand(
		daemon.ListCommand(d, "List certificates, and hosts that lack one", certificatesPath, table),
		daemon.InspectCommand(d, "Show the details of certificates", certificatesPath, table),
		addCertificate(d), removeCertificate(d), orderCommand(d), acmeCommand(d),
		orderingCommand(d, "renew", "Order certificates at once, and wait for the outcome"),
	)
	return cmd
}

func addCertificate(d daemon.Client) *cobra.Command {
	var req certificate.AddRequest
	cmd := &cobra.Command{
		Use: "add FILE [FILE...]", Short: "Add or replace an own certificate", Args: cobra.MinimumNArgs(1),
		Long:    "Add or replace an own certificate. The files hold it, its intermediates and its key, in any order; - is standard input.",
		Example: "  skein certificate add fullchain.pem privkey.pem",
		RunE: func(cmd *cobra.Command, files []string) error {
			for _, name := range files {
				data, err := readCertificateFile(cmd, name)
				if err != nil {
					return err
				}
				req.Files = append(req.Files, certificate.File{Name: name, Data: data})
			}
			var s certificate.Status
			if err := d.Ask(cmd, http.MethodPost, certificatesPath, req, &s); err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), printable.Line(s.Name))
			return nil
		},
	}
	cmd.Flags().StringVar(&req.Name, "name", "", "Name of the certificate (default: its first host)")
	return cmd
}

func readCertificateFile(cmd *cobra.Command, name string) ([]byte, error) {
	data, err := readInput(cmd, name, certificate.MaxFileBytes+1)
	switch {
	case err != nil:
		return nil, err
	case len(data) == 0:
		return nil, fmt.Errorf("%q is empty", name)
	case len(data) > certificate.MaxFileBytes:
		return nil, fmt.Errorf("%q is larger than %d KiB", name, certificate.MaxFileBytes>>10)
	}
	return data, nil
}

// forEachCertificate is a command that calls do with the path of each certificate named, and prints the names for which it succeeds.
func forEachCertificate(d daemon.Client, verb, short string, do func(cmd *cobra.Command, path string) error) *cobra.Command {
	return &cobra.Command{
		Use: verb + " NAME [NAME...]", Short: short, Args: cobra.MinimumNArgs(1),
		ValidArgsFunction: daemon.Complete(d, certificatesPath, func(s certificate.Status) string { return s.Name }),
		RunE: func(cmd *cobra.Command, names []string) (failed error) {
			for _, name := range names {
				if err := do(cmd, certificatesPath+"/"+url.PathEscape(name)); err != nil {
					failed = errors.Join(failed, err)
					continue
				}
				fmt.Fprintln(cmd.OutOrStdout(), printable.Line(name))
			}
			return failed
		},
	}
}

func removeCertificate(d daemon.Client) *cobra.Command {
	cmd := forEachCertificate(d, "rm", "Remove own or unused certificates, ordered wildcards, or customers' domains", func(cmd *cobra.Command, path string) error {
		return d.Ask(cmd, http.MethodDelete, path, nil, nil)
	})
	cmd.Aliases = []string{"remove"}
	return cmd
}

func orderCommand(d daemon.Client) *cobra.Command {
	cmd := orderingCommand(d, "order", "Order wildcard certificates for the routes of all stacks, and keep them renewed")
	cmd.Use, cmd.Example, cmd.ValidArgsFunction = "order WILDCARD [WILDCARD...]", "  skein certificate order '*.example.com'", cobra.NoFileCompletions
	return cmd
}

// orderingCommand waits for the certificate that the answer names, which may be the wildcard above a host.
func orderingCommand(d daemon.Client, verb, short string) *cobra.Command {
	var detach bool
	cmd := forEachCertificate(d, verb, short, func(cmd *cobra.Command, path string) error {
		var s certificate.Status
		if err := d.Ask(cmd, http.MethodPost, path+"/"+verb, nil, &s); err != nil || detach {
			return err
		}
		err := awaitOrder(cmd, d, certificatesPath+"/"+url.PathEscape(s.Name))
		if s.Domain && errdefs.IsNotFound(err) {
			return fmt.Errorf("certificate %s was removed, as happens when the app does not want the domain any more: see skein decision ls", printable.Line(s.Name))
		}
		return err
	})
	cmd.Flags().BoolVarP(&detach, "detach", "d", false, "Do not wait")
	return cmd
}

func awaitOrder(cmd *cobra.Command, d daemon.Client, path string) error {
	for {
		var s certificate.Status
		if err := d.Get(cmd, path, &s); err != nil || s.State == certificate.Valid {
			return err
		}
		if s.State != certificate.Ordering && s.State != certificate.Renewing {
			return errors.New(printable.Line(fmt.Sprintf("certificate %s: %s: %s", s.Name, s.State, s.Reason)))
		}
		if err := backoff.Sleep(cmd.Context(), orderPoll); err != nil {
			return err
		}
	}
}
