// This file fits the output of "status" into the terminal. In a pipe the width is fixed, so that it reads well in a CI log or a chat.

package apps

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"skein/cmd/cli/output"
	"skein/manager/api/printable"
)

const (
	pipeWidth = 100
	// minVersionWidth keeps the tag of an image, even beside a very long name.
	minVersionWidth = 16
)

// Both tables of status have these columns.
const (
	nameColumn    = 0
	healthColumn  = 1
	addressColumn = 3
	versionColumn = 4
)

// terminalWidth is a variable for tests, which have no terminal.
var terminalWidth = output.Width

func widthOf(w io.Writer) int {
	if width := terminalWidth(w); width > 0 {
		return width
	}
	return pipeWidth
}

// printFitted prints all columns of a list that is filtered already, if need be in several tables.
func printFitted[T any](w io.Writer, o *output.Options, table output.Table[T], list []T, addressesOf func(T) []string) error {
	if !o.IsTable() {
		return table.Print(w, o, list)
	}

	rows := [][]string{table.Header}
	addresses := [][]string{{table.Header[addressColumn]}}
	for _, item := range list {
		rows = append(rows, table.Row(item))
		addresses = append(addresses, addressesOf(item))
	}

	for i, part := range splitTable(rows, addresses, widthOf(w)) {
		if i > 0 {
			fmt.Fprintln(w)
		}
		if err := printRows(w, part); err != nil {
			return err
		}
	}
	return nil
}

// splitTable takes the addresses of each row. If the table is too wide, they move below it, then images lose their beginning, and then
// the last columns move below too. Names and addresses are never cut, because people copy them.
func splitTable(rows, addresses [][]string, width int) [][][]string {
	if output.TableWidth(rows) <= width {
		return [][][]string{rows}
	}

	end := len(rows[0])
	for end > versionColumn+1 && output.TableWidth(upperTable(rows, end, width)) > width {
		end--
	}
	tables := [][][]string{upperTable(rows, end, width)}

	var onlyAddresses, onlyMoved, both [][]string
	for i, row := range rows {
		name, moved := row[0], row[end:]
		onlyMoved = append(onlyMoved, append([]string{name}, moved...))
		for _, address := range addresses[i] {
			onlyAddresses = append(onlyAddresses, []string{name, address})
			both = append(both, append([]string{name, address}, moved...))
		}
		if len(addresses[i]) == 0 {
			both = append(both, append([]string{name, "-"}, moved...))
		}
	}

	hasMoved := end < len(rows[0])
	hasAddresses := len(onlyAddresses) > 1
	if hasMoved && hasAddresses && output.TableWidth(both) <= width {
		return append(tables, both)
	}
	if hasMoved {
		tables = append(tables, onlyMoved)
	}
	if hasAddresses {
		tables = append(tables, onlyAddresses)
	}
	return tables
}

// upperTable returns the columns before end, without the addresses, and with the images cut to fit.
func upperTable(rows [][]string, end, width int) (upper [][]string) {
	for _, row := range rows {
		upper = append(upper, slices.Concat(row[:addressColumn], row[versionColumn:end]))
	}

	const version = versionColumn - 1
	room := width - output.TableWidth(upper) + output.ColumnWidth(upper, version)
	for _, row := range upper {
		row[version] = shortenVersion(row[version], room)
	}
	return upper
}

// shortenVersion cuts the beginning off an image. That is one word, unlike a revision with its state, which stays whole.
func shortenVersion(version string, room int) string {
	if strings.Contains(version, " ") {
		return version
	}
	return keepEnd(version, max(room, minVersionWidth))
}

// printRows takes the header as the first row.
func printRows(w io.Writer, rows [][]string) error {
	table := output.Table[[]string]{Header: rows[0], Row: func(row []string) []string { return row }}
	return table.Print(w, &output.Options{}, rows[1:])
}

func keepEnd(text string, width int) string {
	runes := []rune(text)
	if len(runes) <= width {
		return text
	}
	return "…" + string(runes[len(runes)-width+1:])
}

// printWrapped escapes a text, and continues it on indented lines.
func printWrapped(w io.Writer, text string) {
	fmt.Fprintln(w, output.Wrap(printable.Line(text), widthOf(w)))
}
