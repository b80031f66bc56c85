// This file prints the table of "status" on a terminal, where each app has exactly one row.

package apps

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"skein/cmd/cli/output"
	"skein/manager/api/health"
	"skein/manager/api/project"
)

// addressTooLong stands in for an address, which is never cut.
const addressTooLong = "(too long)"

var healthColors = map[health.State]output.Color{health.Degraded: output.Yellow, health.Down: output.Red}

// sortWorstFirst keeps the order of apps that have the same state.
func sortWorstFirst(apps []app) {
	badness := map[health.State]int{health.Degraded: 1, health.Down: 2}
	slices.SortStableFunc(apps, func(a, b app) int { return cmp.Compare(badness[b.State], badness[a.State]) })
}

type appRow struct {
	cells []string
	state health.State
}

var appRowTable = output.Table[appRow]{
	Header:    appTable.Header,
	Row:       func(r appRow) []string { return r.cells },
	DropOrder: []string{"LAST DEPLOY", "LAST BACKUP", "VERSION", "TASKS", "ADDRESS"},
	Colors: func(r appRow) map[string]output.Color {
		return map[string]output.Color{"HEALTH": healthColors[r.state]}
	},
}

func printAppRows(w io.Writer, apps []app) error {
	width := widthOf(w)
	cells := [][]string{appTable.Header}
	for _, a := range apps {
		cells = append(cells, appTable.Row(a))
	}

	// A column is as wide as its widest cell, so one long address or image would cost all other apps theirs.
	withoutAddress := omitLongAddresses(cells, width)
	shortenImages(cells, width)

	var rows []appRow
	for i, a := range apps {
		rows = append(rows, appRow{cells: cells[1+i], state: a.State})
	}
	if err := appRowTable.PrintFitted(w, width, rows); err != nil {
		return err
	}

	var notes []string
	if len(withoutAddress) > 0 {
		notes = append(notes, "To see an address that does not fit, run: skein status "+withoutAddress[0])
	}
	// An app is healthy after a rollback, so only this column tells that its last deploy failed.
	if deploys := unsuccessfulDeploys(apps); len(deploys) > 0 && appRowTable.Drops("VERSION", width, rows) {
		notes = append(notes, "Last deploy: "+strings.Join(deploys, ", "))
	}

	if len(notes) > 0 {
		fmt.Fprintln(w)
	}
	for _, note := range notes {
		printWrapped(w, note)
	}
	return nil
}

// unsuccessfulDeploys returns a text such as "blog (rolled back)" for each app whose last deploy has failed or has not ended.
func unsuccessfulDeploys(apps []app) (texts []string) {
	for _, a := range apps {
		if a.Deploy.Revision != 0 && a.Deploy.State != project.Succeeded {
			texts = append(texts, fmt.Sprintf("%s (%s)", a.Name, stateOfDeploy(a.Deploy)))
		}
	}
	return texts
}

// omitLongAddresses replaces the addresses that would not fit even beside the name and the health alone, and returns the names of their
// apps. The first row is the header.
func omitLongAddresses(rows [][]string, width int) (names []string) {
	room := width - output.ColumnWidth(rows, nameColumn) - output.ColumnWidth(rows, healthColumn) - 2*output.ColumnGap
	room = max(room, len(addressTooLong))

	for _, row := range rows[1:] {
		if utf8.RuneCountInString(row[addressColumn]) > room {
			row[addressColumn] = addressTooLong
			names = append(names, row[nameColumn])
		}
	}
	return names
}

// shortenImages cuts images as far as the table is too wide. The first row is the header.
func shortenImages(rows [][]string, width int) {
	room := width - output.TableWidth(rows) + output.ColumnWidth(rows, versionColumn)
	for _, row := range rows[1:] {
		row[versionColumn] = shortenVersion(row[versionColumn], room)
	}
}
