package output

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Filter returns the items that --filter keeps, never nil. As with Docker, one value of each key must match, and names and ids match by
// their beginning.
func (t Table[T]) Filter(o *Options, list []T) ([]T, error) {
	rows, err := filter(t.Header, o.Filters, t.rows(list))
	if err != nil {
		return nil, err
	}
	kept := make([]T, len(rows))
	for i, r := range rows {
		kept[i] = list[r.index]
	}
	return kept, nil
}

func filter(header, filters []string, rows []row) ([]row, error) {
	var keys []string
	for _, h := range header {
		keys = append(keys, strings.ReplaceAll(strings.ToLower(h), " ", "-"))
	}
	wanted, unwanted := make([][]*regexp.Regexp, len(keys)), make([][]*regexp.Regexp, len(keys))
	for _, f := range filters {
		key, value, ok := strings.Cut(strings.ToLower(f), "=")
		key, not := strings.CutSuffix(key, "!")
		column := slices.Index(keys, key)
		if !ok || column < 0 {
			return nil, fmt.Errorf("invalid filter %q: want KEY=VALUE or KEY!=VALUE with one of the keys %s", f, strings.Join(keys, ", "))
		}
		if key == "name" || key == "id" {
			value += "*"
		}
		re, err := regexp.Compile("(?is)^" + strings.ReplaceAll(regexp.QuoteMeta(value), `\*`, ".*") + "$")
		switch {
		case err != nil:
			return nil, fmt.Errorf("invalid filter %q: %w", f, err)
		case not:
			unwanted[column] = append(unwanted[column], re)
		default:
			wanted[column] = append(wanted[column], re)
		}
	}
	return slices.DeleteFunc(rows, func(r row) bool {
		for column, cell := range r.cells {
			alias, hasAlias := r.aliases[header[column]]
			matches := func(re *regexp.Regexp) bool { return re.MatchString(cell) || hasAlias && re.MatchString(alias) }
			if wanted[column] != nil && !slices.ContainsFunc(wanted[column], matches) || slices.ContainsFunc(unwanted[column], matches) {
				return true
			}
		}
		return false
	}), nil
}
