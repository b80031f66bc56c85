// Package commandtext keeps the arguments of a backup's dump, load and check commands out of messages.
// They often hold a password, and errors of backups reach readers and alert receivers.
package commandtext

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"skein/manager/api/redact"
)

// minHidden is the length in bytes below which a text is likelier to be in the output by chance than as an echo.
const minHidden = 6

// Name returns what a message calls the command of a setting, such as "dump".
func Name(setting string, command []string) string {
	return fmt.Sprintf("the %s command %.100q", setting, Program(command))
}

// Program returns the part of a command that a message may show.
func Program(command []string) string {
	if len(command) == 0 {
		return ""
	}

	// A whole command line, or a variable, may have been written in the program's place.
	if end := strings.IndexAny(command[0], " \t\r\n="); end >= 0 {
		return command[0][:end]
	}
	return command[0]
}

// HideEcho returns the output of a command without what it repeats of the command: lines of a script, and values of options and variables.
// Other words stay, since they name the program that is missing or the table that is damaged.
func HideEcho(output string, command []string) string {
	shellTrace := regexp.MustCompile(`(?m)^(\++ ).*`)
	output = shellTrace.ReplaceAllString(output, "${1}"+redact.Hidden)

	shellWord := regexp.MustCompile(`(?:"[^"]*"|'[^']*'|[^\s"';|&()<>])+`)
	removeQuotes := strings.NewReplacer(`"`, "", "'", "")
	echoes := optionValues(command)
	for _, argument := range command {
		for line := range strings.Lines(argument) {
			words := shellWord.FindAllString(line, -1)
			if len(words) > 1 {
				echoes = append(echoes, strings.TrimSpace(line))
			}
			for i, word := range words {
				words[i] = removeQuotes.Replace(word)
			}
			echoes = append(echoes, optionValues(words)...)
		}
	}

	// The longest goes first, because it would no longer match once a part of it is hidden.
	slices.SortFunc(echoes, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	var replacements []string
	for _, echo := range echoes {
		if len(echo) >= minHidden {
			replacements = append(replacements, echo, redact.Hidden)
		}
	}
	return redact.Text(strings.NewReplacer(replacements...).Replace(output))
}

// optionValues returns each VALUE in "-pVALUE", "--option VALUE" and "NAME=VALUE".
func optionValues(words []string) (values []string) {
	for i, word := range words {
		if _, value, hasValue := strings.Cut(word, "="); hasValue {
			values = append(values, value)
		}

		isOption := strings.HasPrefix(word, "-")
		switch {
		case isOption && len(word) > 2 && word[1] != '-':
			values = append(values, word, word[2:])
		case !isOption && i > 0 && strings.HasPrefix(words[i-1], "-"):
			values = append(values, word)
		}
	}
	return values
}
