package chaos

import (
	"errors"
	"io"
	"slices"
	"testing"
	"time"
)

func TestRecoveryTime(t *testing.T) {
	const pause = 50 * time.Millisecond
	for name, c := range map[string]struct {
		fails func(request int) bool
		want  time.Duration
	}{
		"no failure":           {func(int) bool { return false }, 0},
		"an outage":            {func(i int) bool { return i <= 100 }, 5 * time.Second},
		"single retries later": {func(i int) bool { return i <= 100 || i%200 == 0 }, 5 * time.Second},
		"a relapse":            {func(i int) bool { return i <= 100 || i > 590 && i <= 600 }, 30 * time.Second},
		"one task of five":     {func(i int) bool { return i%5 == 0 }, 50 * time.Second},
	} {
		var samples []sample
		for i := range 1001 {
			samples = append(samples, sample{sent: time.Duration(i) * pause, failed: c.fails(i)})
		}
		if got := recoveryTime(samples); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestTableJudgesRows(t *testing.T) {
	recoversAfter := func(kind probe, seconds time.Duration) func(*tableRow) {
		return func(row *tableRow) { row.results[kind] = probeResult{recovery: seconds * time.Second} }
	}
	failsOver := func(row *tableRow) { row.failedOver = true }
	for i, c := range []struct {
		row    string
		change func(*tableRow)
		broken int
	}{
		{"worker/tunnel", recoversAfter(portProbe, 19), 0},
		{"worker/tunnel", recoversAfter(portProbe, 20), 1},
		{"worker/disk-dead", recoversAfter(databaseProbe, 36), 1},
		{"worker/disk-full", recoversAfter(databaseProbe, 60), 0},
		{"leader/disk-full", recoversAfter(databaseProbe, 60), 1},
		{"worker/disk-dead", failsOver, 0},
		{"worker/disk-full", failsOver, 1},
		{"leader/disk-dead", failsOver, 1},
		{"replica/slow", func(row *tableRow) { row.deployed = false }, 1},
		{"replica/slow", func(row *tableRow) { row.killed.recovered = false }, 1},
		{"replica/slow", func(row *tableRow) { row.err = errors.New("no cluster") }, 1},
	} {
		rows, err := selectRows(c.row)
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range rows {
			row.results = map[probe]probeResult{portProbe: {recovery: 4 * time.Second}, databaseProbe: {recovery: 20 * time.Second}}
			row.recovered = true
			row.deployed = true
		}
		c.change(rows[1])
		if broken, err := printTable(io.Discard, rows); err != nil || broken != c.broken {
			t.Errorf("case %d, %s: %d promises broken (error: %v), want %d", i, c.row, broken, err, c.broken)
		}
	}
}

func TestSelectRows(t *testing.T) {
	rows, err := selectRows("replica/slow,worker/disk-[fd]*")
	var names []string
	for _, row := range rows {
		names = append(names, row.name())
	}
	if want := []string{"worker/kill", "worker/disk-full", "worker/disk-dead", "replica/kill", "replica/slow"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("got %v (error: %v), want %v", names, err, want)
	}
	if _, err := selectRows("replica/slow,typo"); err == nil {
		t.Error("a pattern that matches no row was accepted")
	}
}
