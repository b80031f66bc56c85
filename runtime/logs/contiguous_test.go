package logs

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

func TestContiguousRead(t *testing.T) {
	watcher, err := NewWatcher()
	if err != nil {
		t.Fatal(err)
	}
	go watcher.Run(t.Context())
	ended := make(chan struct{})
	close(ended)

	for _, test := range []struct {
		name    string
		files   int
		times   []int64 // of lines that are written while the first is read, each to a new file
		want    int
		wantErr error
	}{
		{name: "the reader keeps up", files: 3, times: []int64{6, 7}, want: 3},
		{name: "it is overtaken", files: 2, times: []int64{6, 7, 8}, want: 1, wantErr: errOvertaken},
		{name: "a single file", files: 1, times: []int64{6}, want: 2},
		{name: "the clock steps back", files: 3, times: []int64{1}, want: 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			w, path := open(t, Config{MaxSize: 1, MaxFiles: test.files})
			write := func(times ...int64) {
				for _, at := range times {
					w.now = func() time.Time { return time.Unix(at, 0) }
					fmt.Fprintln(w.Stream("stdout", nil), "line")
				}
			}
			write(5)

			got := 0
			options := Options{Since: time.Unix(5, 0), Follow: true, Watcher: watcher, Done: ended, Contiguous: true}
			err := Read(t.Context(), path, options, func(Line) error {
				if got == 0 {
					write(test.times...)
				}
				got++
				return nil
			})
			if got != test.want || !errors.Is(err, test.wantErr) {
				t.Errorf("got %d lines and %v, want %d and %v", got, err, test.want, test.wantErr)
			}
		})
	}
}
