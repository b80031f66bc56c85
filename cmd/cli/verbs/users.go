package verbs

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/account"
)

const usersPath = "/skein/users"

// UserCommand is `skein user`.
func UserCommand(d daemon.Client) *cobra.Command {
	var change account.UserChange
	send := func(cmd *cobra.Command, args []string) error {
		change.Name = args[0]
		if err := d.Ask(cmd, http.MethodPost, usersPath+"/"+cmd.Name(), change, nil); err != nil {
			return err
		}
		_, err := fmt.Fprintln(cmd.OutOrStdout(), change.Name)
		return err
	}
	const roles, grants = "admin, deploy[:STACK], preview[:STACK] or read[:STACK]", "KIND:NAME that the user's services may use, as network:proxy or path:/srv/data"
	create := &cobra.Command{Use: "create NAME --role ROLE", Short: "Create a user", Args: cobra.ExactArgs(1), RunE: send}
	create.Flags().StringSliceVar(&change.AddRoles, "role", nil, "Role: "+roles)
	create.Flags().StringArrayVar(&change.AddGrants, "grant", nil, "Grant: "+grants)
	update := &cobra.Command{Use: "update NAME", Short: "Change a user's roles and grants", Args: cobra.ExactArgs(1), RunE: send}
	update.ValidArgsFunction = completeUsers(d)
	update.Flags().StringSliceVar(&change.AddRoles, "role-add", nil, "Add a role: "+roles)
	update.Flags().StringSliceVar(&change.RemoveRoles, "role-rm", nil, "Remove a role")
	update.Flags().StringArrayVar(&change.AddGrants, "grant-add", nil, "Add a grant: "+grants)
	update.Flags().StringArrayVar(&change.RemoveGrants, "grant-rm", nil, "Remove a grant")
	whoami := &cobra.Command{
		Use: "whoami", Short: "Show who the cluster takes you for", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var u account.User
			if err := d.Get(cmd, "/skein/whoami", &u); err != nil {
				return err
			}
			return userTable.Print(cmd.OutOrStdout(), &output.Options{}, []account.User{u})
		},
	}
	cmd := &cobra.Command{Use: "user", Short: "Manage the users of the cluster and their roles"}
	cmd.AddCommand(create, update, whoami, daemon.ListCommand(d, "List users", usersPath, userTable),
		removeCommand(d, "rm NAME [NAME...]", "Remove users and revoke their tokens", usersPath))
	return cmd
}

var userTable = output.Table[account.User]{
	Header: []string{"NAME", "ROLES", "GRANTS"},
	Row: func(u account.User) []string {
		return []string{u.Name, strings.Join(u.Roles, ", "), strings.Join(u.Grants, ", ")}
	},
}

func completeUsers(d daemon.Client) cobra.CompletionFunc {
	return daemon.Complete(d, usersPath, func(u account.User) string { return u.Name })
}
