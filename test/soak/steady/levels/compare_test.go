package levels

import (
	"slices"
	"testing"
	"time"
)

const runLength = 120 * time.Minute

// course gives the value of a figure at a minute of the run.
type course func(minute int) float64

func step(at int, before, after float64) course {
	return func(minute int) float64 {
		if minute < at {
			return before
		}
		return after
	}
}

// samplesOf makes a sample a minute. n2 takes over the lead at the minute of the election, if that is above zero.
func samplesOf(figure string, n1, n2 course, election int) (samples []Sample) {
	for minute := 1; minute <= int(runLength.Minutes()); minute++ {
		s := Sample{Elapsed: time.Duration(minute) * time.Minute, Leader: "n1"}
		if election > 0 && minute >= election {
			s.Leader = "n2"
		}
		s.Nodes = map[string]Figures{"n1": {figure: n1(minute)}, "n2": {figure: n2(minute)}}
		samples = append(samples, s)
	}
	return samples
}

func TestCompare(t *testing.T) {
	const goroutines = "daemon goroutines"
	level := step(0, 100, 100)
	empty := step(0, 0, 0)
	for _, test := range []struct {
		name, figure string
		n1, n2       course
		election     int
		exceeded     []string
	}{
		{"level", goroutines, level, level, 0, nil},
		{"growth in the first quarter", goroutines, step(29, 10, 100), level, 0, nil},
		{"9 % more", goroutines, step(60, 100, 109), level, 0, nil},
		{"11 % more", goroutines, step(60, 100, 111), level, 0, []string{"n1"}},
		{"less", goroutines, step(60, 100, 50), level, 0, nil},
		{"a spike at the end", goroutines, step(119, 100, 500), level, 0, nil},
		{"one node hides another's growth", goroutines, step(60, 200, 100), step(60, 100, 200), 0, []string{"n2"}},
		{"the lead moves", goroutines, step(60, 200, 100), step(60, 100, 200), 60, nil},
		{"the former leader frees nothing", goroutines, step(60, 200, 200), step(60, 100, 200), 60, []string{allNodes}},
		{"a history fills", Disk("audit"), step(60, 1, 60), step(60, 1, 60), 60, nil},
		{"a history overflows", Disk("audit"), step(60, 63, 65), empty, 60, []string{"n1"}},
		{"ended tasks lie on another node", Disk("engine"), step(60, 3, 1), step(60, 1, 3), 0, nil},
		{"ended tasks pile up", Disk("engine"), step(60, 3, 3), step(60, 1, 3), 0, []string{allNodes}},
	} {
		t.Run(test.name, func(t *testing.T) {
			verdicts, err := Compare(samplesOf(test.figure, test.n1, test.n2, test.election), runLength)
			if err != nil || len(verdicts) == 0 {
				t.Fatalf("%d verdicts, error %v", len(verdicts), err)
			}
			var exceeded []string
			for _, v := range verdicts {
				if v.exceeded() {
					exceeded = append(exceeded, v.node)
				}
			}
			if !slices.Equal(exceeded, test.exceeded) {
				t.Errorf("exceeded on %v, want %v: %+v", exceeded, test.exceeded, verdicts)
			}
		})
	}
}

func TestCompareRefusesRunThatLostItsCluster(t *testing.T) {
	level := step(0, 100, 100)
	samples := samplesOf("daemon goroutines", level, level, 0)
	for _, lastMinute := range []int{0, 35, 100} {
		if _, err := Compare(samples[:lastMinute], runLength); err == nil {
			t.Errorf("a run without samples after minute %d was judged", lastMinute)
		}
	}
}
