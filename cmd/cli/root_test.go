package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestAnExtraCommandComesAlone(t *testing.T) {
	for args, alone := range map[string]bool{"daemon": true, "daemon --help": true, "": false, "ps": false, "help daemon": false, "--debug daemon": false} {
		root := rootFor(strings.Fields(args), "1", []*cobra.Command{{Use: "dev"}, {Use: "daemon"}})
		if child(root, "daemon") == nil || (len(root.Commands()) == 1) != alone {
			t.Errorf("skein %s: %d commands, daemon among them: %v; want it alone: %v", args, len(root.Commands()), child(root, "daemon") != nil, alone)
		}
	}
}
