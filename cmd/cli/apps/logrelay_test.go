package apps

import (
	"context"
	"io"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"skein/runtime/errkind"
)

func TestLogOfAContainerIsFollowed(t *testing.T) {
	const (
		one  = "2030-01-31T12:00:01.000000000Z one\n"
		two  = "2030-01-31T12:00:02.000000000Z two\n"
		away = "away"
		gone = "gone"
	)
	lost := "skein: " + errLogInterrupted.Error() + ": the logs continue when it is back"

	for _, test := range []struct {
		name      string
		responses []string // the container has ended with the last
		want      []string
		wantErr   bool
	}{
		{name: "to its end", responses: []string{one, one + two}, want: []string{"one", "two"}},
		{name: "past a stream that ends early", responses: []string{one, one, one + two}, want: []string{"one", "two"}},
		{name: "through a restart", responses: []string{one, one, away, away, one + two}, want: []string{"one", lost, "two"}},
		{name: "until it is removed", responses: []string{one, gone}, want: []string{"one"}, wantErr: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				left := test.responses
				log := Log{OfContainer: true, Follow: true, Tail: 10, HasEnded: func(context.Context) bool { return len(left) == 0 }}
				log.Open = func(context.Context, url.Values) (io.ReadCloser, error) {
					response := left[0]
					left = left[1:]
					switch response {
					case away:
						return nil, errkind.Unavailable("no daemon")
					case gone:
						return nil, errkind.NotFound("no container")
					}
					return io.NopCloser(strings.NewReader(response)), nil
				}

				var got []string
				err := log.Read(t.Context(), func(e LogEntry) error {
					got = append(got, string(e.Text))
					return nil
				})
				if !slices.Equal(got, test.want) || (err != nil) != test.wantErr {
					t.Errorf("got %q and %v, want %q", got, err, test.want)
				}
			})
		})
	}
}
