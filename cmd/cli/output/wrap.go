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
	word          = regexp.MustCompile(` *[^ ]+`)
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
	for _, piece := range unbreakablePieces(text, width-len(indent)) {
		if line != "" && utf8.RuneCountInString(line+piece) > width {
			lines = append(lines, line)
			line = indent
			piece = strings.TrimLeft(piece, " ")
		}
		line += piece
	}
	return append(lines, line)
}

// unbreakablePieces splits a line into words, and commands of at most the given width.
func unbreakablePieces(line string, width int) (pieces []string) {
	for _, piece := range commandOrWord.FindAllString(line, -1) {
		if utf8.RuneCountInString(strings.TrimLeft(piece, " ")) <= width {
			pieces = append(pieces, piece)
		} else {
			pieces = append(pieces, word.FindAllString(piece, -1)...)
		}
	}
	return pieces
}
