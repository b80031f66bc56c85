package migrate

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"skein/manager/api/backup/commandtext"
	"skein/manager/api/redact"
)

// Up to 0.10.0, errors had the whole command, as in
//
//	node a: ["mysqldump" "-pPASSWORD"] exited with 2: "OUTPUT"
//
// Only their text is stored, and it may have been cut anywhere.
const (
	olderMaxArgument = 200
	// olderLongOutput is the length from which an output may lack its beginning: it was cut to 500 bytes, and then trimmed.
	olderLongOutput = 450
)

// stripArguments removes the arguments of commands from a stored error.
func stripArguments(text string) string {
	var stripped strings.Builder
	for {
		start := strings.Index(text, `["`)
		if start < 0 {
			return stripped.String() + text
		}
		stripped.WriteString(text[:start])

		command, rest := cutCommand(text[start+1:])
		stripped.WriteString("the command")
		if len(command) > 0 {
			fmt.Fprintf(&stripped, " %.100q", commandtext.Program(command))
		}

		exit, rest := cutExit(rest, command)
		stripped.WriteString(exit)
		text = rest
	}
}

// cutCommand reads quoted words up to a closing bracket. Without one nothing is left, since all the text may be an argument.
func cutCommand(text string) (command []string, rest string) {
	for {
		word, after, ok := cutQuoted(text)
		if !ok {
			return command, ""
		}
		command = append(command, word)

		if rest, isLast := strings.CutPrefix(after, "]"); isLast {
			return command, rest
		}
		text = strings.TrimPrefix(after, " ")
	}
}

// cutExit reads the exit code and output that may follow a command, and returns them without the command's echo.
func cutExit(text string, command []string) (exit, rest string) {
	exit = regexp.MustCompile(`^ exited with -?\d+: `).FindString(text)
	if exit == "" {
		return "", text
	}

	// An echo can only be recognized if both the command and the output are whole.
	output, rest, ok := cutQuoted(text[len(exit):])
	mayBeCut := func(argument string) bool { return len(argument) >= olderMaxArgument }
	if !ok || len(output) >= olderLongOutput || slices.ContainsFunc(command, mayBeCut) {
		return exit + redact.Hidden, rest
	}
	return exit + strconv.Quote(commandtext.HideEcho(output, command)), rest
}

// cutQuoted reads what %q has written at the start of a text.
func cutQuoted(text string) (value, rest string, ok bool) {
	quoted, err := strconv.QuotedPrefix(text)
	if err != nil {
		return "", "", false
	}
	value, err = strconv.Unquote(quoted)
	return value, text[len(quoted):], err == nil
}
