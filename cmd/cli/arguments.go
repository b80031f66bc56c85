package cli

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// cobraCountError matches cobra's errors about the number of arguments, which have no type. Docker's errors and our own are clear already.
var cobraCountError = regexp.MustCompile(`^(accepts|requires) .* arg\(s\)|^unknown command "`)

// explainArgumentCount has a command say which arguments are missing, or how many are too many, and show its usage.
func explainArgumentCount(c *cobra.Command) {
	accepts := c.Args
	if accepts == nil {
		return
	}

	c.Args = func(cmd *cobra.Command, args []string) error {
		err := accepts(cmd, args)
		if err == nil || !cobraCountError.MatchString(err.Error()) {
			return err
		}

		problem := helpColumn("", fmt.Sprintf("'%s' %s.", cmd.CommandPath(), countProblem(cmd, accepts, args)))
		return fmt.Errorf("%s\n\n%s%s", problem, usageLabel, helpUsage(cmd))
	}
}

// countProblem says why a command refuses its arguments. It repeats none of them: a stray one may be a password.
func countProblem(cmd *cobra.Command, accepts cobra.PositionalArgs, args []string) string {
	for most := len(args) - 1; most >= 0; most-- {
		if accepts(cmd, args[:most]) != nil {
			continue
		}
		if most == 0 {
			return "takes no arguments"
		}
		return fmt.Sprintf("got %d arguments, but takes only %d", len(args), most)
	}

	required := requiredArguments(cmd.Use)
	if len(args) >= len(required) {
		return "needs another argument"
	}
	return "needs " + strings.Join(required[len(args):], " and ")
}

var (
	innermostBrackets = regexp.MustCompile(`\[[^\[\]]*\]`)
	flagWithValue     = regexp.MustCompile(` --(\S+ \S+)?`)
)

// requiredArguments returns the names in a command's Use that are neither optional nor the value of a flag.
func requiredArguments(use string) []string {
	for innermostBrackets.MatchString(use) {
		use = innermostBrackets.ReplaceAllString(use, "")
	}
	use = flagWithValue.ReplaceAllString(use, "")
	use = strings.NewReplacer(" | ", "|", "...", "").Replace(use)

	return strings.Fields(use)[1:]
}
