package routes

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/bcrypt"
	"golang.org/x/term"

	"skein/cmd/cli/input"
	"skein/manager/api/route"
	"skein/runtime/textfile"
)

const maxPassword = 72 // bytes; bcrypt reads no more

func passwordCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "password USER", Short: "Print USER:HASH for the option password of a route", Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		Long:    "Print USER:HASH for the option password of a route. It asks for the password, or reads it from its input, and needs no daemon.",
		Example: `  skein service update --route "shop.example.com/admin,password=$(skein route password ann)" web`,
	}
	compose := cmd.Flags().Bool("compose", false, "Write each $ as $$, for a Compose file")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := route.CheckUser(args[0]); err != nil {
			return fmt.Errorf("user %.100q: %w", args[0], err)
		}
		password, err := readPassword(cmd)
		switch {
		case err != nil:
			return err
		case !utf8.Valid(password) || bytes.ContainsAny(password, "\x00\r\n"):
			return errors.New("the password is not one line of text: save it as UTF-8")
		case len(password) == 0 || len(password) > maxPassword:
			return fmt.Errorf("the password is empty or too long: want 1 to %d bytes", maxPassword)
		}
		hash, err := bcrypt.GenerateFromPassword(password, bcrypt.DefaultCost)
		if err != nil {
			return err
		}
		entry := args[0] + ":" + string(hash)
		if *compose {
			entry = strings.ReplaceAll(entry, "$", "$$")
		}
		_, err = fmt.Fprintln(cmd.OutOrStdout(), entry)
		return err
	}
	return cmd
}

// readPassword asks a terminal twice, and else reads the input.
func readPassword(cmd *cobra.Command) ([]byte, error) {
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		b, err := textfile.Read("the password", cmd.InOrStdin())
		return bytes.TrimRight(b, "\r\n"), err
	}
	var typed [2][]byte
	for i, prompt := range []string{"Password: ", "Once more: "} {
		var err error
		fmt.Fprint(cmd.ErrOrStderr(), prompt)
		typed[i], err = input.Password(cmd.Context())
		if fmt.Fprintln(cmd.ErrOrStderr()); err != nil {
			return nil, err
		}
	}
	if !bytes.Equal(typed[0], typed[1]) {
		return nil, errors.New("the two passwords differ: try again")
	}
	return typed[0], nil
}
