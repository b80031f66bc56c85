package apidoc

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"skein/manager/feature/deploy/review"
)

func TestTheManualHasTheGatesRules(t *testing.T) {
	const page = "../../docs/reference/deploy.md"

	table := "| the plan | NAME | it passes if | code |\n|---|---|---|---|\n"
	for _, rule := range review.Rules {
		row := fmt.Sprintf("| %s | %s | %s | `%s` |\n", rule.Refuses, rule.Name, rule.Unless, rule.Code)
		table += strings.ReplaceAll(row, "|  |", "| |")
	}

	text := read(t, page)
	shown := regexp.MustCompile(`(?m)^\| the plan \| NAME .*\n(\|.*\n)+`).FindString(text)

	switch {
	case shown == table:
	case shown != "" && *update:
		if err := os.WriteFile(page, []byte(strings.Replace(text, shown, table, 1)), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Error("docs/reference/deploy.md does not have the table of review.Rules: run go test ./test/apidoc -update")
	}
}
