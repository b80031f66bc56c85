package verbs

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
)

// JoinTokensPath lists the join tokens that are limited.
const JoinTokensPath = "/skein/join-tokens"

// JoinTokenCommands are what docker's `swarm join-token` cannot do: tokens that end.
func JoinTokenCommands(d daemon.Client) []*cobra.Command {
	return []*cobra.Command{
		joinTokenCreate(d), daemon.ListCommand(d, "List the join tokens that are limited in time or uses", JoinTokensPath, joinTokenTable),
		removeCommand(d, "rm TOKEN-ID [TOKEN-ID...]", "Revoke join tokens that are limited in time or uses", JoinTokensPath),
	}
}

func joinTokenCreate(d daemon.Client) *cobra.Command {
	var req endpoint.JoinTokenRequest
	cmd := &cobra.Command{
		Use: "create --role worker|manager [--ttl DURATION] [--uses N]", Short: "Make a join token that is limited in time or uses, and print it", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var t endpoint.JoinToken
			if err := d.Ask(cmd, http.MethodPost, JoinTokensPath, req, &t); err != nil {
				return err
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), t.Token)
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&req.Role, "role", "worker", "Role of the nodes that join with it: worker or manager")
	f.DurationVar(&req.TTL, "ttl", 0, "How long it is good, as 1h; 0: for ever")
	f.Uint64Var(&req.Uses, "uses", 0, "How many nodes may join with it; 0: any number")
	f.StringVar(&req.Description, "description", "", "A word on what it is for")
	return cmd
}

var joinTokenTable = output.Table[endpoint.JoinToken]{
	Header: []string{"ID", "ROLE", "USED", "EXPIRES", "STATE", "DESCRIPTION"},
	Row: func(t endpoint.JoinToken) []string {
		used := fmt.Sprintf("%d", t.Used)
		if t.Uses > 0 {
			used = fmt.Sprintf("%d of %d", t.Used, t.Uses)
		}
		return []string{t.ID, t.Role, used, expiry(t.ExpiresAt), t.State, t.Description}
	},
}

// joinTokenGood is the API's State of a token that is not expired, used up or revoked.
const joinTokenGood = "good"

// RepeatOutOfSequence has one of Docker's commands run again if the managers wrote its object between its read and its write.
// They write the cluster by themselves, as after a node has left, which is just when tokens are rotated.
func RepeatOutOfSequence(command *cobra.Command) {
	run := command.RunE
	command.RunE = func(cmd *cobra.Command, args []string) error {
		return daemon.RunUntilInSequence(cmd, func() error { return run(cmd, args) })
	}
}

// WarnOfLimitedTokens has "swarm join-token --rotate" list the tokens that it leaves valid. It revokes none: machines may still need them.
func WarnOfLimitedTokens(d daemon.Client, joinToken *cobra.Command) {
	run := joinToken.RunE
	joinToken.RunE = func(cmd *cobra.Command, args []string) error {
		rotate, _ := cmd.Flags().GetBool("rotate")
		if err := run(cmd, args); err != nil || !rotate {
			return err
		}

		var tokens []endpoint.JoinToken
		if err := d.Get(cmd, JoinTokensPath, &tokens); err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "WARNING: cannot list the limited join tokens, which stay valid: %v. See \"skein swarm join-token ls\".\n", err)
			return nil
		}
		fmt.Fprint(cmd.ErrOrStderr(), validTokensWarning(tokens))
		return nil
	}
}

// validTokensWarning is empty if no machine can join with any of the tokens.
func validTokensWarning(tokens []endpoint.JoinToken) string {
	var rows, ids string
	for _, token := range tokens {
		if token.State == joinTokenGood {
			row := fmt.Sprintf("%s  %-7s  %s", token.ID, token.Role, printable.Line(token.Description))
			rows += "  " + strings.TrimSpace(row) + "\n"
			ids += " " + token.ID
		}
	}

	if ids == "" {
		return ""
	}
	return "WARNING: these limited join tokens stay valid:\n" + rows + "To revoke them: skein swarm join-token rm" + ids + "\n"
}
