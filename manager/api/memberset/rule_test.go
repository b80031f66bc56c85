package memberset

import "testing"

func TestHolds(t *testing.T) {
	for name, tc := range map[string]struct {
		a, b, c  State
		forced   bool
		waitsFor string // of a
		lasts    bool   // without force
	}{
		"all are healthy":                  {a: Healthy, b: Healthy, c: Healthy},
		"only itself is new":               {a: Settling, b: Healthy, c: Healthy},
		"another is new":                   {a: Healthy, b: Settling, c: Healthy, waitsFor: "b"},
		"another restarts":                 {a: Healthy, b: Healthy, c: Restarting, waitsFor: "c"},
		"another is missing":               {a: Settling, b: Missing, c: Healthy, waitsFor: "b", lasts: true},
		"the missing one is named":         {a: Healthy, b: Restarting, c: Missing, waitsFor: "c", lasts: true},
		"repair while another restarts":    {a: Missing, b: Restarting, c: Healthy},
		"repair of a start that hangs":     {a: Restarting, b: Missing, c: Healthy},
		"repair of all":                    {a: Missing, b: Missing, c: Missing},
		"forced":                           {a: Healthy, b: Missing, c: Healthy, forced: true, lasts: true},
		"forced, but one at a time":        {a: Healthy, b: Missing, c: Restarting, forced: true, waitsFor: "c", lasts: true},
		"forced, but the other must prove": {a: Healthy, b: Healthy, c: Settling, forced: true, waitsFor: "c"},
	} {
		set := Set{Members: []Member{
			{Name: "a", NodeID: "n1", State: tc.a, Due: true, Forced: tc.forced},
			{Name: "b", NodeID: "n2", State: tc.b},
			{Name: "c", NodeID: "n3", State: tc.c},
		}}
		waitsFor := ""
		for _, hold := range set.Waits() {
			waitsFor += hold.For.Name
		}
		lasts := len(LastingHolds([]Set{set}, "n1")) > 0
		if waitsFor != tc.waitsFor || lasts != tc.lasts {
			t.Errorf("%s: waits for %q, lasting: %v; want %q, %v", name, waitsFor, lasts, tc.waitsFor, tc.lasts)
		}
	}
}
