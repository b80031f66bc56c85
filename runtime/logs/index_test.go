package logs

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// writeAt continues a log with 64 KiB of lines for each of the seconds from first to last.
func writeAt(t *testing.T, cfg Config, first, last int64) {
	t.Helper()
	w, _ := open(t, cfg)
	writeSeconds(w, first, last)
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

func writeSeconds(w *Writer, first, last int64) {
	for s := first; s <= last; s++ {
		w.now = func() time.Time { return time.Unix(s, 0) }
		fmt.Fprint(w.Stream("stdout", nil), strings.Repeat(fmt.Sprintf("%8191d\n", s), 8))
	}
}

// checkSince compares what Since gives with a filter over all lines.
func checkSince(t *testing.T, path string, tail int, seconds ...int64) {
	t.Helper()
	times := func(since time.Time) (out []int64) {
		if err := Read(t.Context(), path, Options{Since: since, Tail: tail}, func(l Line) error { out = append(out, l.Time.Unix()); return nil }); err != nil {
			t.Fatal(err)
		}
		return out
	}
	all := times(time.Time{})
	for _, s := range seconds {
		want := slices.DeleteFunc(slices.Clone(all), func(x int64) bool { return x < s })
		if got := times(time.Unix(s, 0)); !slices.Equal(got, want) {
			t.Errorf("since %d, tail %d: %d lines, want %d", s, tail, len(got), len(want))
		}
	}
}

// checkSkipped fails if a search leaves more of any file to be read in vain than lies between two marks.
func checkSkipped(t *testing.T, path string, second int64) {
	t.Helper()
	files, err := (&reader{path: path}).open()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		defer f.close()
		if err := f.seekTime(time.Unix(second, 0)); err != nil {
			t.Fatal(err)
		}
		early := 0
		err := f.each(func(l Line) error {
			if l.Time.Unix() < second {
				early += len(l.Text)
			}
			return nil
		})
		if err != nil || early > markEvery {
			t.Errorf("%s: read %d bytes from before %d: %v", f.f.Name(), early, second, err)
		}
	}
}

func TestSinceWithClockSteps(t *testing.T) {
	formats(t, func(t *testing.T, cfg Config) {
		cfg.Path, cfg.MaxSize, cfg.MaxFiles = filepath.Join(t.TempDir(), "log"), 1<<20, 4
		writeAt(t, cfg, 100, 135)
		writeAt(t, cfg, 1, 20) // a boot without a clock
		cfg.NonBlocking, cfg.MaxBuffer = true, 4<<20
		writeAt(t, cfg, 130, 145)
		checkSince(t, cfg.Path, 0, 10, 118, 119, 129, 133, 135, 136, 145, 146)
		checkSince(t, cfg.Path, 310, 10, 135, 144)
		checkSkipped(t, cfg.Path, 144)
		want := 4
		if cfg.Compress {
			want = 1
		}
		if got, _ := filepath.Glob(indexPath(cfg.Path + "*")); len(got) != want {
			t.Errorf("indexes %q, want one for each of the %d plain files", got, want)
		}
	})
}

func TestSinceWithWrongIndex(t *testing.T) {
	for name, damage := range map[string]func(log string) error{
		"missing": func(log string) error { return os.Remove(indexPath(log)) },
		"torn":    func(log string) error { return os.Truncate(indexPath(log), markSize+5) },
		"zeros":   func(log string) error { return os.WriteFile(indexPath(log), make([]byte, 500), 0o600) },
		"garbage": func(log string) error { return os.WriteFile(indexPath(log), bytes.Repeat([]byte{0x7f}, 500), 0o600) },
		"log cut": func(log string) error { return os.Truncate(log, 400<<10) },
		"log replaced": func(log string) error {
			other := Config{Path: log + "-other", Format: filepath.Base(log)}
			writeAt(t, other, 112, 132)
			return os.Rename(other.Path, log)
		},
	} {
		for _, format := range []string{JSON, Local} {
			t.Run(name+" "+format, func(t *testing.T) {
				cfg := Config{Path: filepath.Join(t.TempDir(), format), Format: format}
				writeAt(t, cfg, 100, 120)
				if err := damage(cfg.Path); err != nil {
					t.Fatal(err)
				}
				checkSince(t, cfg.Path, 0, 105, 115)
				writeAt(t, cfg, 200, 210)
				checkSince(t, cfg.Path, 0, 105, 115, 205)
				checkSkipped(t, cfg.Path, 209)
			})
		}
	}
}

func TestSinceInEmptiedLog(t *testing.T) {
	w, path := open(t, Config{})
	writeSeconds(w, 100, 140)
	if err := os.Truncate(path, 0); err != nil {
		t.Fatal(err)
	}
	writeSeconds(w, 141, 160)
	checkSince(t, path, 0, 120, 150)
	checkSkipped(t, path, 155)
}

func TestSinceInLargeLogWithoutIndex(t *testing.T) {
	cfg := Config{Path: filepath.Join(t.TempDir(), "log")}
	writeAt(t, cfg, 100, 170)
	dropIndex(cfg.Path)
	later := time.Now().Unix() + 86400
	writeAt(t, cfg, later, later+1)
	checkSince(t, cfg.Path, 0, 150, later)
	checkSkipped(t, cfg.Path, later)
}
