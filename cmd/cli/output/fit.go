// This file fits a table into a terminal by dropping columns. It cuts no cell, because people copy names and need errors whole.

package output

import (
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"skein/manager/api/printable"
)

// ColumnGap is the number of spaces between two columns.
const ColumnGap = 3

// PrintFitted prints the list as Print does on a terminal of that width, but does not filter it.
func (t Table[T]) PrintFitted(w io.Writer, width int, list []T) error {
	return printFitted(w, width, t.Header[:len(t.Header)-t.Unprinted], t.DropOrder, t.rows(list))
}

// Drops reports whether a terminal of that width loses a column, so that the caller can say in words what must not go unseen.
func (t Table[T]) Drops(header string, width int, list []T) bool {
	lines := tableLines(t.Header[:len(t.Header)-t.Unprinted], t.rows(list))
	kept := dropColumns(measureColumns(lines), t.DropOrder, width)
	return !slices.ContainsFunc(kept, func(c column) bool { return c.header == header })
}

func printFitted(w io.Writer, width int, header, dropOrder []string, rows []row) error {
	lines := tableLines(header, rows)
	kept := dropColumns(measureColumns(lines), dropOrder, width)

	var text strings.Builder
	for _, line := range lines {
		text.WriteString(line.format(kept) + "\n")
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// A tableLine is the header or a row, escaped.
type tableLine struct {
	cells []string
	// errorText takes the place of the last cell, which is then empty.
	errorText string
	colors    map[string]Color // by header
}

func tableLines(header []string, rows []row) []tableLine {
	lines := []tableLine{{cells: header}}
	for _, r := range rows {
		lines = append(lines, newTableLine(r, len(header)))
	}
	return lines
}

func newTableLine(r row, columnCount int) tableLine {
	cells := r.cells
	if r.shortCells != nil {
		cells = r.shortCells
	}

	line := tableLine{colors: r.colors}
	for _, cell := range cells[:columnCount] {
		line.cells = append(line.cells, printable.Line(cell))
	}

	if r.endsWithError {
		last := columnCount - 1
		line.errorText = line.cells[last]
		line.cells[last] = ""
	}
	return line
}

func (l tableLine) format(columns []column) string {
	var text string
	for _, c := range columns {
		cell := l.cells[c.index]
		isTakenByError := l.errorText != "" && c.index == len(l.cells)-1
		if !isTakenByError {
			padding := strings.Repeat(" ", c.width-utf8.RuneCountInString(cell)+ColumnGap)
			text += l.colors[c.header].paint(cell) + padding
		}
	}
	return strings.TrimRight(text+l.errorText, " ")
}

type column struct {
	header string
	index  int // among all columns
	width  int
}

// TableWidth returns how wide rows of cells are when they are printed. The first row is the header.
func TableWidth(rows [][]string) int { return totalWidth(measureCells(rows)) }

// ColumnWidth is TableWidth for one column.
func ColumnWidth(rows [][]string, index int) int { return measureCells(rows)[index].width }

func measureCells(rows [][]string) []column {
	var lines []tableLine
	for _, cells := range rows {
		lines = append(lines, newTableLine(row{cells: cells}, len(rows[0])))
	}
	return measureColumns(lines)
}

// measureColumns takes the header as the first line.
func measureColumns(lines []tableLine) (columns []column) {
	for i, header := range lines[0].cells {
		c := column{header: header, index: i}
		for _, line := range lines {
			c.width = max(c.width, utf8.RuneCountInString(line.cells[i]))
		}
		columns = append(columns, c)
	}
	return columns
}

// dropColumns returns the columns that stay. They may still be too wide, and then the terminal wraps the rows.
func dropColumns(columns []column, dropOrder []string, width int) []column {
	for _, header := range dropOrder {
		if totalWidth(columns) <= width {
			break
		}
		columns = slices.DeleteFunc(columns, func(c column) bool { return c.header == header })
	}
	return columns
}

func totalWidth(columns []column) int {
	width := ColumnGap * (len(columns) - 1)
	for _, c := range columns {
		width += c.width
	}
	return width
}
