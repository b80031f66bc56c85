// Package output prints the lists and objects of Skein's own commands, all with the same flags, times and units.
package output

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/docker/cli/templates"
	"github.com/spf13/cobra"

	"skein/manager/api/redact"
)

// Table describes a list of T.
type Table[T any] struct {
	// Header has the columns. In lower case and with dashes they are the keys of --filter.
	Header []string
	// Row returns a cell for each column. They are escaped when printed.
	Row func(T) []string
	// ID is what --quiet prints; nil: the first cell.
	ID func(T) string
	// IndentJSON gives each field a line.
	IndentJSON bool
}

// Options are the flags of a list.
type Options struct {
	Format  string
	Quiet   bool
	Filters []string

	indent bool
}

// ListFlags gives a command --format, --quiet and --filter.
func ListFlags(cmd *cobra.Command) *Options { return addFlags(cmd, "table", "", "f") }

// InspectFlags is ListFlags as Docker's inspect has them: indented JSON by default, and -f is the format.
func InspectFlags(cmd *cobra.Command) *Options { return addFlags(cmd, "", "f", "") }

// InspectOptions are for a command that has Docker's own flag for the format.
func InspectOptions(format string) *Options { return &Options{Format: format, indent: true} }

func addFlags(cmd *cobra.Command, format, formatShort, filterShort string) *Options {
	o, f := &Options{indent: format == ""}, cmd.Flags()
	f.StringVarP(&o.Format, "format", formatShort, format, "Format of the output: table, json, or a Go template such as '{{json .}}'")
	f.BoolVarP(&o.Quiet, "quiet", "q", false, "Print only names or ids")
	f.StringArrayVarP(&o.Filters, "filter", filterShort, nil, "Keep the rows with COLUMN=VALUE or COLUMN!=VALUE; * stands for any text")
	_ = cmd.RegisterFlagCompletionFunc("format", cobra.FixedCompletions([]string{"table", "json"}, cobra.ShellCompDirectiveNoFileComp))
	return o
}

// CredentialsFlag gives a command that shows changed values --show-credentials.
func CredentialsFlag(cmd *cobra.Command, show *bool) {
	cmd.Flags().BoolVar(show, redact.Query, false, "Show passwords, tokens and keys among the changed values")
}

// IsTable reports whether the output is for people, so that remarks may follow it.
func (o *Options) IsTable() bool {
	return !o.Quiet && (o.Format == "table" || o.Format == "" && !o.indent)
}

// Print writes the list as the options say. JSON is one array.
func (t Table[T]) Print(w io.Writer, o *Options, list []T) error {
	list, err := t.Filter(o, list)
	switch {
	case err != nil:
		return err
	case o.Quiet:
		return t.printIDs(w, list)
	case o.IsTable():
		return t.printTable(w, list)
	case o.Format == "json" || o.Format == "":
		enc := json.NewEncoder(w)
		if o.Format == "" {
			enc.SetIndent("", "    ")
		} else if t.IndentJSON {
			enc.SetIndent("", "  ")
		}
		return enc.Encode(list)
	}
	return printTemplate(w, o.Format, list)
}

func (t Table[T]) printIDs(w io.Writer, list []T) error {
	id := t.ID
	if id == nil {
		id = func(item T) string { return t.Row(item)[0] }
	}
	for _, item := range list {
		if _, err := fmt.Fprintln(w, Line(id(item))); err != nil {
			return err
		}
	}
	return nil
}

func columns(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 4, 3, ' ', 0) }

func (t Table[T]) printTable(w io.Writer, list []T) error {
	tw := columns(w)
	fmt.Fprintln(tw, strings.Join(t.Header, "\t"))
	for _, item := range list {
		var cells []string
		for _, cell := range t.Row(item) {
			cells = append(cells, Line(cell))
		}
		fmt.Fprintln(tw, strings.Join(cells, "\t"))
	}
	return tw.Flush()
}

// printTemplate writes a line for each item. As with Docker, "table " in front aligns what \t separates.
func printTemplate[T any](w io.Writer, format string, list []T) error {
	if !strings.Contains(format, "{{") {
		return fmt.Errorf("format %q is unknown: want table or json, or a template such as '{{json .}}'", format)
	}
	format, aligned := strings.CutPrefix(format, "table ")
	tmpl, err := templates.Parse(strings.NewReplacer(`\t`, "\t", `\n`, "\n").Replace(format) + "\n")
	var b strings.Builder
	for i := 0; i < len(list) && err == nil; i++ {
		err = tmpl.Execute(&b, list[i])
	}
	if err != nil {
		return fmt.Errorf("--format: %w; --format json shows the fields", err)
	}
	if !aligned {
		_, err = io.WriteString(w, Text(b.String()))
		return err
	}
	tw := columns(w)
	fmt.Fprint(tw, Text(b.String()))
	return tw.Flush()
}
