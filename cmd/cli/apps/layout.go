// This file fits the output of "status" into a fixed width, so that it reads the same in a terminal, a CI log and a chat.

package apps

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"unicode/utf8"

	"skein/cmd/cli/output"
	"skein/manager/api/printable"
)

const (
	maxWidth  = 100
	columnGap = 3
	// minVersionWidth keeps the tag of an image, even beside a very long name.
	minVersionWidth = 16
)

// Both tables of status have these columns.
const (
	addressColumn = 3
	versionColumn = 4
)

// printFitted prints a list that is filtered already. If its table is too wide, the addresses move below it, and then images lose their
// beginning. Names and addresses are never cut, because people copy them.
func printFitted[T any](w io.Writer, o *output.Options, table output.Table[T], list []T, addressesOf func(T) []string) error {
	if !o.IsTable() {
		return table.Print(w, o, list)
	}
	rows := [][]string{slices.Clone(table.Header)}
	addresses := [][]string{{table.Header[0], table.Header[addressColumn]}}
	for _, item := range list {
		row := table.Row(item)
		rows = append(rows, row)
		for _, address := range addressesOf(item) {
			addresses = append(addresses, []string{row[0], address})
		}
	}
	if tableWidth(rows) <= maxWidth {
		return printRows(w, rows)
	}

	otherColumns := tableWidth(rows) - columnWidth(rows, addressColumn) - columnGap - columnWidth(rows, versionColumn)
	for i, row := range rows {
		row[versionColumn] = keepEnd(row[versionColumn], max(maxWidth-otherColumns, minVersionWidth))
		rows[i] = slices.Delete(row, addressColumn, addressColumn+1)
	}
	if err := printRows(w, rows); err != nil || len(addresses) == 1 {
		return err
	}
	fmt.Fprintln(w)
	return printRows(w, addresses)
}

// printRows takes the header as the first row.
func printRows(w io.Writer, rows [][]string) error {
	table := output.Table[[]string]{Header: rows[0], Row: func(row []string) []string { return row }}
	return table.Print(w, &output.Options{}, rows[1:])
}

func tableWidth(rows [][]string) int {
	width := columnGap * (len(rows[0]) - 1)
	for column := range rows[0] {
		width += columnWidth(rows, column)
	}
	return width
}

func columnWidth(rows [][]string, column int) (width int) {
	for _, row := range rows {
		width = max(width, utf8.RuneCountInString(row[column]))
	}
	return width
}

func keepEnd(text string, width int) string {
	runes := []rune(text)
	if len(runes) <= width {
		return text
	}
	return "…" + string(runes[len(runes)-width+1:])
}

// unbreakable matches a command or a word, with the spaces before it. A command ends with its quote or its clause.
var unbreakable = regexp.MustCompile(`( *)("skein [^"]*"\S*|skein(?: \S*[^\s.,;])+\S*|\S+)`)

// printWrapped escapes a text, and continues it on indented lines. A command stays on one line, so that it can be copied.
func printWrapped(w io.Writer, text string) {
	var line string
	for _, match := range unbreakable.FindAllStringSubmatch(printable.Line(text), -1) {
		spaces, word := match[1], match[2]
		if line != "" && utf8.RuneCountInString(line+spaces+word) > maxWidth {
			fmt.Fprintln(w, line)
			line = ""
			spaces = "    "
		}
		line += spaces + word
	}
	fmt.Fprintln(w, line)
}
