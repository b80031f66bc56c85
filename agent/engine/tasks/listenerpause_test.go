package tasks

import (
	"testing"
	"time"
)

func TestPauseBetweenLooks(t *testing.T) {
	for _, c := range []struct {
		name          string
		age           time.Duration
		declaresPorts bool
		watched       int64
		want          time.Duration
	}{
		{name: "young, among many", age: 9 * time.Second, watched: 1000, want: time.Second},
		{name: "older, among few", age: 12 * time.Second, watched: 16, want: 4 * time.Second},
		{name: "older, among many", age: 12 * time.Second, watched: 1000, want: 250 * time.Second},
		{name: "with a declared port", age: 12 * time.Second, declaresPorts: true, watched: 1000, want: 4 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := pauseBetweenLooks(c.age, c.declaresPorts, c.watched); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
