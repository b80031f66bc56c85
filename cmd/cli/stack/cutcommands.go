package stack

import (
	"context"
	"fmt"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/mattn/go-shellwords"

	"skein/manager/api/project"
)

// This file finds commands that compose-go cuts off at a shell operator. Docker's loader passes operators on as arguments.

// cutCommand is a command or entrypoint of which only the beginning runs.
type cutCommand struct {
	service, key    string
	afterEntrypoint bool // it is the command of a service whose file sets an entrypoint
}

// findCutCommands takes the merged files, with their variables replaced.
func findCutCommands(tree map[string]any) (found []cutCommand) {
	for name, service := range sorted(object(tree["services"])) {
		for _, key := range []string{"entrypoint", "command"} {
			if text, isText := object(service)[key].(string); isText && leavesRest(text) {
				afterEntrypoint := key == "command" && object(service)["entrypoint"] != nil
				found = append(found, cutCommand{service: name, key: key, afterEntrypoint: afterEntrypoint})
			}
		}
	}
	return found
}

// leavesRest asks compose-go's parser whether it stops before the end of a command.
func leavesRest(command string) bool {
	parser := shellwords.NewParser()
	_, err := parser.Parse(command)
	return err == nil && parser.Position >= 0
}

func (s *Source) noteCutCommands(ctx context.Context, stack *Stack) {
	if len(s.reading.cutCommands) == 0 {
		return
	}

	services := object(s.treeAsWritten(ctx, stack.Name)["services"])
	for _, cut := range s.reading.cutCommands {
		if stack.Services[cut.service] == nil { // A profile or a preview leaves it out.
			continue
		}

		written, _ := object(services[cut.service])[cut.key].(string)
		advice := adviseOnCut(written)
		if cut.afterEntrypoint {
			advice += ". If the entrypoint does not run its arguments, put both into one such line as the entrypoint"
		}
		stack.misread(misreadKey{
			path:  []string{"services", cut.service, cut.key},
			code:  project.RiskCutCommand,
			name:  stack.Services[cut.service].Name + "." + cut.key,
			cause: "no shell runs this, so everything from the first unquoted & | ; < or > is dropped",
			fix:   advice,
		})
	}
}

// adviseOnCut takes a command as it is written, because the values of its variables may be secret.
func adviseOnCut(written string) string {
	if written == "" { // It is in a file whose path has a variable.
		return `write [sh, -c, "COMMAND"]`
	}
	withShell := fmt.Sprintf("write [sh, -c, %q]", strings.TrimSpace(written))

	// A shell would not cure the & of a URL or a password.
	withPlainValues, err := template.Substitute(written, func(string) (string, bool) { return "value", true })
	if err == nil && !leavesRest(withPlainValues) {
		return "quote the variable that has it, or if that is meant for a shell, " + withShell
	}
	return withShell
}
