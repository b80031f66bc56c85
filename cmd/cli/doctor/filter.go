package doctor

import (
	"fmt"
	"slices"
	"strings"

	"skein/cmd/cli/output"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/api/spelling"
)

// refuseUnknownValues refuses a filter for a check or a severity that does not exist. It would select nothing, which reads as "no problem".
// The checks of found count too, because a newer daemon has some that this program does not know.
func refuseUnknownValues(filters []string, found []checkup.Finding) error {
	checks := slices.Clone(checkup.Checks)
	for _, code := range health.Codes() {
		checks = append(checks, string(code))
	}
	for _, f := range found {
		checks = append(checks, f.Check)
	}
	slices.Sort(checks)

	valuesOf := map[string][]string{"check": slices.Compact(checks), "severity": {checkup.Problem, checkup.Advice}}
	for _, filter := range filters {
		key, value, _ := strings.Cut(strings.ToLower(filter), "=")
		key = strings.TrimSuffix(key, "!")

		values, isFixed := valuesOf[key]
		if !isFixed || matchesAny(value, values) {
			continue
		}
		if hint := spelling.Hint(value, values); hint != "" {
			return fmt.Errorf("invalid filter %q: there is no such %s%s", filter, key, hint)
		}
		return fmt.Errorf("invalid filter %q: there is no such %s. Use one of: %s", filter, key, strings.Join(values, ", "))
	}
	return nil
}

// matchesAny matches as --filter does.
func matchesAny(pattern string, values []string) bool {
	table := output.Table[string]{Header: []string{"VALUE"}, Row: func(value string) []string { return []string{value} }}
	matches, err := table.Filter(&output.Options{Filters: []string{"value=" + pattern}}, values)
	return err == nil && len(matches) > 0
}
