package verbs

import (
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
)

// registryToken is what the daemon says of a token for its registry.
type registryToken struct {
	ID          string
	Secret      string `json:",omitempty"`
	Description string `json:",omitempty"`
	ReadOnly    bool
	CreatedAt   time.Time
	ExpiresAt   *time.Time `json:",omitempty"`
}

// RegistryTokensPath lists the tokens of the node's registry.
const RegistryTokensPath = "/skein/registry/tokens"

// RegistryCommand is `skein registry`: the registry that every node has, and the cluster's credentials for others.
func RegistryCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "registry", Short: "Manage this node's registry and the cluster's logins to others"}
	token := &cobra.Command{Use: "token", Short: "Make, list and remove the tokens that clients log in with"}
	token.AddCommand(registryTokenCreate(d), daemon.ListCommand(d, "List the tokens, without their secrets", RegistryTokensPath, registryTokenTable),
		removeCommand(d, "rm TOKEN-ID [TOKEN-ID...]", "Revoke tokens, and the logins made with them", RegistryTokensPath))
	cmd.AddCommand(token, registryLogin(d), registryLogout(d),
		daemon.ListCommand(d, "List the registries that the cluster has a credential for", registriesPath, registryTable), registryPrune(d))
	return cmd
}

func registryTokenCreate(d daemon.Client) *cobra.Command {
	var req endpoint.RegistryTokenRequest
	cmd := &cobra.Command{
		Use: "create [--read-only] [--ttl DURATION]", Short: "Make a token and print it; docker login takes it as the password of any user", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var t registryToken
			if err := d.Ask(cmd, http.MethodPost, RegistryTokensPath, req, &t); err != nil {
				return err
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), t.Secret)
			return err
		},
	}
	f := cmd.Flags()
	f.BoolVar(&req.ReadOnly, "read-only", false, "It may pull, but neither push nor delete")
	f.DurationVar(&req.TTL, "ttl", 0, "How long it is good, as 24h; 0: until it is removed")
	f.StringVar(&req.Description, "description", "", "A word on what it is for")
	return cmd
}

var registryTokenTable = output.Table[registryToken]{
	Header: []string{"ID", "MAY", "CREATED", "EXPIRES", "DESCRIPTION"},
	Row: func(t registryToken) []string {
		may := "pull, push"
		if t.ReadOnly {
			may = "pull"
		}
		return []string{t.ID, may, t.CreatedAt.Format(time.RFC3339), expiry(t.ExpiresAt), t.Description}
	},
}

func registryPrune(d daemon.Client) *cobra.Command {
	var req endpoint.RegistryPruneRequest
	cmd := &cobra.Command{
		Use: "prune", Short: "Delete images from this node's registry that lost their tags to newer ones", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var done endpoint.RegistryPruned
			if err := d.Ask(cmd, http.MethodPost, "/skein/registry/prune", req, &done); err != nil {
				return err
			}
			for _, name := range done.Deleted {
				fmt.Fprintln(cmd.OutOrStdout(), name)
			}
			return nil
		},
	}
	cmd.Flags().DurationVar(&req.Age, "older-than", 7*24*time.Hour, "Only images that were pushed before so long")
	return cmd
}
