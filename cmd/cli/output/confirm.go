package output

import (
	"bufio"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/input"
)

// CanAsk reports whether a person is there to answer a question. Some CI systems give their jobs a terminal, where a question would hang.
func CanAsk(cmd *cobra.Command) bool {
	return os.Getenv("CI") == "" && input.IsTerminal(cmd.InOrStdin())
}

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
