package ui

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/account"
	"skein/runtime/textfile"
)

const pagePath = "/skein/page"

// PageCommand returns `skein page`.
func PageCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "page", Short: "Have the managers serve the web UI to the team",
		Long: "Have the managers serve the web UI to the team. Links and sessions are tokens: see \"skein token ls\" and \"skein token rm\".",
	}
	cmd.AddCommand(enableCommand(c), linkCommand(c), statusCommand(c), &cobra.Command{
		Use: "disable", Short: "Stop serving the page, and end all sessions", Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Ask(cmd, http.MethodPost, pagePath+"/disable", nil, nil)
		},
	})
	return cmd
}

func enableCommand(c daemon.Client) *cobra.Command {
	var p account.Page
	cmd := &cobra.Command{
		Use: "enable [OPTIONS] HOST", Short: "Serve the page at a host name, and replace all its settings", Args: cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		Example: "  skein page enable skein.example.com\n" +
			"  skein page enable --oidc-issuer https://id.example.com --oidc-client skein --oidc-secret-stdin skein.example.com",
	}
	f := cmd.Flags()
	f.DurationVar(&p.SessionLife, "session-ttl", account.DefaultSessionLife, "How long a new session lasts")
	f.StringVar(&p.Issuer, "oidc-issuer", "", "URL of an OpenID provider; a verified mail address logs in as the user of that name")
	f.StringVar(&p.ClientID, "oidc-client", "", "Id of the page at the provider")
	f.BoolVar(&p.TrustUnverified, "oidc-trust-unverified", false, "Accept unverified mail addresses; only if nobody can choose their own at the provider")
	withSecret := f.Bool("oidc-secret-stdin", false, "Read the client's secret from standard input")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if p.Host = args[0]; *withSecret {
			secret, err := textfile.Read("the secret", cmd.InOrStdin())
			if err != nil {
				return err
			}
			p.ClientSecret = string(bytes.TrimSpace(secret))
		}
		if err := c.Ask(cmd, http.MethodPost, pagePath+"/enable", p, &p); err != nil {
			return err
		}
		fmt.Fprintln(cmd.ErrOrStderr(), `The host needs a certificate: see "skein certificate ls". Let somebody in with "skein page link USER".`)
		if p.Issuer != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "The provider must allow the redirect to", p.URL()+account.CallbackPath)
		}
		_, err := fmt.Fprintln(cmd.OutOrStdout(), p.URL())
		return err
	}
	return cmd
}

func linkCommand(c daemon.Client) *cobra.Command {
	var req account.LinkRequest
	cmd := &cobra.Command{
		Use: "link [OPTIONS] USER", Short: "Print an address that logs a user in once", Args: cobra.ExactArgs(1),
		ValidArgsFunction: daemon.Complete(c, "/skein/users", func(u account.User) string { return u.Name }),
		RunE: func(cmd *cobra.Command, args []string) error {
			var link account.Link
			if err := c.Ask(cmd, http.MethodPost, "/skein/users/"+url.PathEscape(args[0])+"/link", req, &link); err != nil {
				return err
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), link.URL)
			return err
		},
	}
	cmd.Flags().DurationVar(&req.TTL, "ttl", time.Hour, "How long it is good")
	return cmd
}

func statusCommand(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show the settings of the page", Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions}
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var p account.Page
		if err := c.Get(cmd, pagePath, &p); err != nil {
			return err
		}
		return output.Table[account.Page]{
			Header: []string{"HOST", "SESSION TTL", "ISSUER", "CLIENT"},
			Row: func(p account.Page) []string {
				if p.TrustUnverified {
					p.Issuer += " (unverified addresses are trusted)"
				}
				return []string{cmp.Or(p.Host, "(off)"), p.SessionLife.String(), p.Issuer, p.ClientID}
			},
		}.Print(cmd.OutOrStdout(), o, []account.Page{p})
	}
	return cmd
}
