package output

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// Confirm asks a question on standard error, and reports whether the answer is yes.
func Confirm(cmd *cobra.Command, question string) (bool, error) {
	word, err := Ask(cmd, question+" [y/N] ")
	return strings.EqualFold(word, "y") || strings.EqualFold(word, "yes"), err
}

// Ask prints a prompt on standard error, and returns the line that the user types.
func Ask(cmd *cobra.Command, prompt string) (string, error) {
	fmt.Fprint(cmd.ErrOrStderr(), prompt)
	answer := make(chan string, 1)
	go func() { // a signal does not end the read
		line, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		answer <- strings.TrimSpace(line)
	}()
	select {
	case <-cmd.Context().Done():
		return "", cmd.Context().Err()
	case word := <-answer:
		return word, nil
	}
}
