package main

import "testing"

func TestTargetJudgesRatio(t *testing.T) {
	for _, c := range []struct {
		value, base float64
		want        string
	}{
		{3, 2, "1.50, target 1.50: met"},
		{4, 2, "2.00, target 1.50: MISSED"},
		{-1, 2, "no ratio, target 1.50"},
		{1, -2, "no ratio, target 1.50"},
		{0, 0, "no ratio, target 1.50"},
	} {
		if got := target(1.5).judge(c.value, c.base); got != c.want {
			t.Errorf("%v over %v: got %q, want %q", c.value, c.base, got, c.want)
		}
	}
}
