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

// Both match with the spaces before them. A command ends with its quote or its clause.
var (
	commandOrWord = regexp.MustCompile(` *(?:"skein [^"]*"[^ ]*|skein(?: \S*[^\s.,;])+[^ ]*|[^ ]+)`)
	argument      = regexp.MustCompile(` *(?:'[^']*'|[^ ])+`)
)

// Wrap breaks each line of a text at spaces, and continues it on indented lines. A command stays on one line where it fits, so that it
// can be copied. A width of 0 leaves the text alone. Wrap escapes nothing.
func Wrap(text string, width int) string {
	if width <= 0 {
		return text
	}

	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		lines = append(lines, wrapLine(line, width)...)
	}
	return strings.Join(lines, "\n")
}

func wrapLine(text string, width int) (lines []string) {
	if utf8.RuneCountInString(text) <= width {
		return []string{text}
	}

	indent := hangingIndent
	if own := len(text) - len(strings.TrimLeft(text, " ")); own >= len(indent) {
		indent = text[:own] + "  "
	}

	var line string
	for _, next := range unbreakablePieces(text, width-len(indent)) {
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
		if utf8.RuneCountInString(strings.TrimLeft(text, " ")) <= width {
			pieces = append(pieces, piece{text: text})
			continue
		}

		arguments := argument.FindAllString(text, -1)
		for i, text := range arguments {
			pieces = append(pieces, piece{text: text, continuesCommand: i > 0, mayNeedContinuation: i < len(arguments)-1})
		}
	}
	return pieces
}
