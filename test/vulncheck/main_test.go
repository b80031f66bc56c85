package main

import (
	"errors"
	"io"
	"testing"
)

func TestJudge(t *testing.T) {
	const (
		reached  = `{"config":{"db_last_modified":"2026-11-05T00:00:00Z"}}`
		called   = `{"finding":{"osv":"GO-2026-1","trace":[{"module":"m","function":"F"}]}}`
		imported = `{"finding":{"osv":"GO-2026-1","trace":[{"module":"m","package":"m/p"}]}}`
	)
	for _, c := range []struct {
		name, output, page string
		want               error
	}{
		{"no findings", reached, "", nil},
		{"only imported", reached + imported, "", nil},
		{"called", reached + imported + called, "", errVulnerable},
		{"called and listed", reached + called, "| m | GO-2026-1 | admins |", nil},
		{"another is listed", reached + called, "| m | GO-2026-12 | admins |", errVulnerable},
		{"the database gave no answer", `{"config":{}}`, "", errNoDatabase},
		{"no output", "", "", errNoDatabase},
		{"output cut short", reached + called[:20], "", io.ErrUnexpectedEOF},
	} {
		if err := judge([]byte(c.output), c.page); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}
