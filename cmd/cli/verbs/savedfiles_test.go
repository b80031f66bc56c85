package verbs

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestPasswordsAndPoliciesAsEditorsSaveThem(t *testing.T) {
	for name, saved := range map[string]string{
		"plain":           "{}\n",
		"byte order mark": "\ufeff{}\r\n",
		"UTF-16LE":        "\xff\xfe{\x00}\x00\r\x00\n\x00",
		"UTF-16BE":        "\xfe\xff\x00{\x00}",
	} {
		cmd := &cobra.Command{}
		cmd.SetIn(strings.NewReader(saved))
		if got, err := readPassword(cmd, true); err != nil || got != "{}" {
			t.Errorf("%s: got the password %q, %v", name, got, err)
		}
		cmd.SetIn(strings.NewReader(saved))
		if got, err := readPolicy(cmd, "-"); err != nil || strings.TrimSpace(string(got)) != "{}" {
			t.Errorf("%s: got the policy %q, %v", name, got, err)
		}
	}
}
