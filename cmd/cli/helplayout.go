package cli

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/cmd/cli/output"
)

// helpWidth also holds in a pipe, because help is often read through a pager.
const helpWidth = 80

// wrapHelp passes each text of Docker's help template through a function that fits it into helpWidth.
func wrapHelp(root *cobra.Command) {
	cobra.AddTemplateFunc("helpUsage", helpUsage)
	cobra.AddTemplateFunc("helpDescription", helpDescription)
	cobra.AddTemplateFunc("helpExamples", helpExamples)
	cobra.AddTemplateFunc("helpFlags", helpFlags)
	cobra.AddTemplateFunc("helpColumn", helpColumn)

	wrapped := strings.NewReplacer(
		"{{.UseLine}}", "{{helpUsage .}}",
		".Long | trim", ".Long | trim | helpDescription",
		".Short | trim", ".Short | trim | helpDescription",
		"{{ .Example }}", "{{helpExamples .Example}}",
		"wrappedFlagUsages .", "helpFlags .Flags",
		"  {{rpad .Name .NamePadding }} {{.Short}}", `{{helpColumn (printf "  %-*s " .NamePadding .Name) .Short}}`,
		"  {{rpad (decoratedName .) (add .NamePadding 1)}}{{.Short}}", `{{helpColumn (printf "  %-*s " .NamePadding .Name) .Short}}`,
		"for more information on a command", "for more on a command",
	)
	root.SetUsageTemplate(wrapped.Replace(root.UsageTemplate()))
}

// helpColumn sets one line of text as a column to the right of a label.
func helpColumn(label, text string) string {
	var lines []string
	for {
		line, _, _ := strings.Cut(output.Wrap(text, helpWidth-len(label)), "\n")
		line = strings.TrimSuffix(line, output.Continuation) // A usage line is not pasted.
		if len(lines) == 0 {
			lines = append(lines, label+line)
		} else {
			// A word that is wider than the column, such as a list of paths, sticks out to the left.
			room := max(0, helpWidth-utf8.RuneCountInString(line))
			lines = append(lines, strings.Repeat(" ", min(len(label), room))+line)
		}

		text = strings.TrimLeft(text[len(line):], " ")
		if text == "" {
			return strings.Join(lines, "\n")
		}
	}
}

const usageLabel = "Usage:  "

// helpUsage returns what follows usageLabel.
func helpUsage(cmd *cobra.Command) string {
	usage := cmd.UseLine()
	if strings.Contains(usage, "[OPTIONS]") {
		usage = strings.TrimSuffix(usage, " [flags]")
	}

	// Docker's cp has a second form, on a line of its own.
	var forms []string
	for form := range strings.SplitSeq(strings.ReplaceAll(usage, "\tdocker ", "skein "), "\n") {
		forms = append(forms, helpColumn(strings.Repeat(" ", len(usageLabel)), form))
	}
	return strings.TrimSpace(strings.Join(forms, "\n"))
}

// helpDescription fills each paragraph anew that is too wide. An indented paragraph holds commands.
func helpDescription(text string) string {
	paragraphs := strings.Split(text, "\n\n")
	for i, paragraph := range paragraphs {
		isIndented := strings.HasPrefix(paragraph, " ") || strings.HasPrefix(paragraph, "\t")
		fits := output.Wrap(paragraph, helpWidth) == paragraph

		if isIndented {
			paragraphs[i] = helpExamples(paragraph)
		} else if !fits {
			paragraphs[i] = helpColumn("", strings.ReplaceAll(paragraph, "\n", " "))
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

// flagLabel matches what pflag prints before a line of a flag's description.
var flagLabel = regexp.MustCompile(`^ *(-.*? {3,})?`)

// helpFlags does not use pflag's wrapping, which gives up at a long word.
func helpFlags(flags *pflag.FlagSet) string {
	var rows []string
	for line := range strings.Lines(flags.FlagUsages()) {
		label := flagLabel.FindString(line)
		rows = append(rows, helpColumn(label, strings.TrimSpace(line[len(label):])))
	}
	return strings.Join(rows, "\n")
}

// helpExamples indents commands, and wraps them so that they can be pasted.
func helpExamples(commands string) string {
	var lines []string
	for command := range strings.SplitSeq(commands, "\n") {
		lines = append(lines, "  "+strings.TrimSpace(command))
	}
	return output.WrapCommands(strings.Join(lines, "\n"), helpWidth)
}
