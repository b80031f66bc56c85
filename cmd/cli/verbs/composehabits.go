package verbs

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"skein/cmd/cli/input"
)

const inputAdvice = "add -i to pass it on, or -i=false to leave it unread"

// AddComposeHabits prepares exec or run for those who know them from Compose, which has -T and passes standard input on without -i.
// Here the input stays unread, as with Docker: it may belong to the loop or the script around the command.
func AddComposeHabits(c *cobra.Command) {
	noTTY := c.Flags().BoolP("no-tty", "T", false, "Allocate no pseudo-TTY, even with -t; standard input still needs -i")

	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *noTTY {
			if err := cmd.Flags().Set("tty", "false"); err != nil {
				return err
			}
		}

		choseStreams := cmd.Flags().Changed("interactive") || cmd.Flags().Changed("attach")
		if choseStreams {
			return run(cmd, args)
		}

		// "psql < dump.sql" would load nothing, and exit with 0. A detached command gets no input even with -i.
		isDetached, _ := cmd.Flags().GetBool("detach") // Both commands have that flag.
		if !isDetached && input.IsUntouchedFile(os.Stdin) {
			return errors.New("the file on standard input would not reach the command, so nothing was run: " + inputAdvice)
		}

		if !warnOfUnreadInput(cmd) {
			defer warnOfUnreadInput(cmd) // The writer of a pipe may be slow.
		}
		return run(cmd, args)
	}
}

func warnOfUnreadInput(cmd *cobra.Command) (warned bool) {
	if !input.IsWaiting(os.Stdin) {
		return false
	}

	fmt.Fprintln(cmd.ErrOrStderr(), "warning: the data on standard input does not reach the command: "+inputAdvice)
	return true
}
