// Package shellquote quotes arguments for a POSIX shell. Every command that Skein prints for pasting uses it
// for each argument that is not a validated name or an ID. Go's %q is no substitute: a shell expands $(…) between double quotes.
package shellquote

import "strings"

// plainCharacters mean nothing special to a shell in an argument.
const plainCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@"

// Word returns text as one argument of a command, in quotes only if it needs them.
func Word(text string) string {
	isPlain := text != "" && strings.Trim(text, plainCharacters) == ""

	// zsh replaces =NAME with the path of that program.
	if isPlain && text[0] != '=' {
		return text
	}
	return Always(text)
}

// Words returns each text as by Word, separated by spaces.
func Words(texts []string) string {
	words := make([]string, len(texts))
	for i, text := range texts {
		words[i] = Word(text)
	}
	return strings.Join(words, " ")
}

// Always is Word for text that a program reads: it quotes plain words too.
func Always(text string) string {
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
