package verbs

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/certificate"
	"skein/manager/api/printable"
	"skein/runtime/textfile"
)

const acmePath = "/skein/acme"

func acmeCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "acme", Short: "Choose the CA from which the cluster orders certificates"}
	cmd.AddCommand(acmeSetCommand(d), acmeAccountCommand(d), &cobra.Command{
		Use: "off", Short: "Stop ordering and renewing; certificates stay", Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error { return d.Ask(cmd, http.MethodDelete, acmePath, nil, nil) },
	})
	return cmd
}

func acmeAccountCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "inspect", Short: "Show the settings and the account", Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions}
	o := output.InspectFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var a certificate.ACME
		if err := d.Get(cmd, acmePath, &a); err != nil {
			return err
		}
		return output.Table[certificate.ACME]{
			Header: []string{"DIRECTORY", "ENABLED", "ACCOUNT"},
			Row: func(a certificate.ACME) []string {
				return []string{a.Directory, strconv.FormatBool(a.Enabled), a.Account}
			},
		}.Print(cmd.OutOrStdout(), o, []certificate.ACME{a})
	}
	return cmd
}

func acmeSetCommand(d daemon.Client) *cobra.Command {
	var req certificate.ACMERequest
	var rootFile, keyFile string
	cmd := &cobra.Command{
		Use: "set DIRECTORY", Short: "Register with a CA and order certificates for all routes", Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		Long:    "Register with the CA that has this directory URL, and order certificates for all routes. It replaces all earlier settings.",
		Example: "  skein certificate acme set https://ca.example.com/directory --email ops@example.com --accept-terms",
	}
	f := cmd.Flags()
	f.BoolVar(&req.AcceptTerms, "accept-terms", false, "Agree to the CA's terms of service; without it, their address is shown")
	f.StringVar(&req.Email, "email", "", "Address at which the CA reaches you")
	f.StringVar(&rootFile, "ca-root", "", "File with the root certificate of a private CA's HTTPS")
	f.StringVar(&req.EABKeyID, "eab-key-id", "", "Key id of an external account binding")
	f.StringVar(&keyFile, "eab-key-file", "", "File with the binding's HMAC key in base64; - is standard input")
	f.StringVar(&req.Profile, "profile", "", "Certificate profile, if the CA offers several")
	f.StringSliceVar(&req.Challenges, "challenge", nil, "Challenges to try, in this order (default http-01,tls-alpn-01,dns-01)")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		req.Directory = args[0]
		if rootFile != "" {
			if req.Root, err = readCertificateFile(cmd, rootFile); err != nil {
				return fmt.Errorf("--ca-root: %w", err)
			}
		}
		if keyFile != "" {
			key, err := readCertificateFile(cmd, keyFile)
			if err != nil {
				return fmt.Errorf("--eab-key-file: %w", err)
			}
			req.EABKey = string(textfile.Decode(key))
		}
		var a certificate.ACME
		if err := d.Ask(cmd, http.MethodPost, acmePath, req, &a); err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "Registered as %s\nFollow the orders with: skein certificate ls\n", printable.Line(a.Account))
		return nil
	}
	return cmd
}
