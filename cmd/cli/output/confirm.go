package output

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/input"
)

// Confirm asks a question on standard error, and reports whether the answer is yes.
func Confirm(cmd *cobra.Command, question string) (bool, error) {
	word, err := Ask(cmd, Wrap(question+" [y/N]", Width(cmd.ErrOrStderr()))+" ")
	return strings.EqualFold(word, "y") || strings.EqualFold(word, "yes"), err
}

// Ask prints a prompt on standard error, and returns the line that the user types.
func Ask(cmd *cobra.Command, prompt string) (string, error) {
	fmt.Fprint(cmd.ErrOrStderr(), prompt)
	return input.Await(cmd.Context(), func() (string, error) {
		line, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		return strings.TrimSpace(line), nil
	})
}
