package output

import (
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"
)

const hangingIndent = "    "

// Continuation ends a line within a command. Without it, pasting the command would run its first half.
const Continuation = ` \`

// Width returns the number of columns of the terminal that w writes to, or 0 if it is no terminal.
// A writer that passes its text on to another names that one with a method Unwrap.
func Width(w io.Writer) int {
	switch w := w.(type) {
	case *os.File:
		return terminalWidth(w.Fd())
	case dockerStream:
		if w.IsTerminal() {
			return terminalWidth(w.FD())
		}
	case interface{ Unwrap() io.Writer }:
		return Width(w.Unwrap())
	}
	return 0
}

type dockerStream interface {
	IsTerminal() bool
	FD() uintptr
}

func terminalWidth(fd uintptr) int {
	width, _, err := term.GetSize(int(fd))
	if err != nil {
		return 0
	}
	return width
}

// Both match with the spaces before them.
var (
	// A command ends with its quote or its clause.
	commandOrWord = regexp.MustCompile(` *(?:"skein [^"]*"[^ ]*|skein(?: \S*[^\s.,;])+[^ ]*|[^ ]+)`)
	// An argument is a word of the shell with its quotes, and the long flag before it. A quote around the whole command is not the shell's.
	argument = regexp.MustCompile(`^ *"skein\b|(?:( *--[a-z-]+) )? *(?:"[^"]*"|'[^']*'|[^ ])+`)
)

// Wrap breaks each line of a text at spaces, and continues it on indented lines. A command stays on one line where it fits, so that it
// can be copied. A width of 0 leaves the text alone. Wrap escapes nothing.
func Wrap(text string, width int) string {
	return wrapLines(text, width, unbreakablePieces)
}

// WrapCommands is Wrap for a text in which each line is a shell command, of whichever program.
func WrapCommands(commands string, width int) string {
	return wrapLines(commands, width, argumentPieces)
}

// A splitter cuts a line where it may break, into pieces of at most the given width if it can.
type splitter func(line string, width int) []piece

func wrapLines(text string, width int, split splitter) string {
	if width <= 0 {
		return text
	}

	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		lines = append(lines, wrapLine(line, width, split)...)
	}
	return strings.Join(lines, "\n")
}

func wrapLine(text string, width int, split splitter) (lines []string) {
	if utf8.RuneCountInString(text) <= width {
		return []string{text}
	}

	indent := hangingIndent
	if own := len(text) - len(strings.TrimLeft(text, " ")); own >= len(indent) {
		indent = text[:own] + "  "
	}

	var line string
	for _, next := range split(text, width-len(indent)) {
		room := width
		if next.mayNeedContinuation {
			room -= len(Continuation)
		}

		if line != "" && utf8.RuneCountInString(line+next.text) > room {
			if next.continuesCommand {
				line += Continuation
			}
			lines = append(lines, line)
			line = indent
			next.text = strings.TrimLeft(next.text, " ")
		}
		line += next.text
	}
	return append(lines, line)
}

// A piece is a word, a whole command, or an argument of a command that needs several lines.
type piece struct {
	text                string
	continuesCommand    bool
	mayNeedContinuation bool
}

// unbreakablePieces keeps commands of at most the given width whole.
func unbreakablePieces(line string, width int) (pieces []piece) {
	for _, text := range commandOrWord.FindAllString(line, -1) {
		if fits(text, width) {
			pieces = append(pieces, piece{text: text})
		} else {
			pieces = append(pieces, argumentPieces(text, width)...)
		}
	}
	return pieces
}

// argumentPieces splits a command outside of its quotes. A long flag stays with the word after it, if both fit on a line.
func argumentPieces(command string, width int) (pieces []piece) {
	var arguments []string
	for _, match := range argument.FindAllStringSubmatch(command, -1) {
		text, flag := match[0], match[1]
		if flag != "" && !fits(text+Continuation, width) {
			arguments = append(arguments, flag)
			text = text[len(flag):]
		}
		arguments = append(arguments, text)
	}

	for i, text := range arguments {
		pieces = append(pieces, piece{text: text, continuesCommand: i > 0, mayNeedContinuation: i < len(arguments)-1})
	}
	return pieces
}

func fits(text string, width int) bool {
	return utf8.RuneCountInString(strings.TrimLeft(text, " ")) <= width
}
