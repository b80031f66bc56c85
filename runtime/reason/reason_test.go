package reason

import (
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestMarkKeepsTheError(t *testing.T) {
	err := fmt.Errorf("start: %w", BindSource.About("/a").Mark(NoSuchFile.Mark(io.EOF)))
	if Of(err) != BindSource.About("/a") || err.Error() != "start: EOF" || !errors.Is(err, io.EOF) {
		t.Errorf("got %q with %+v", err, Of(err))
	}
	if Exited.Mark(nil) != nil || Of(nil) != (Reason{}) {
		t.Error("no error has become one")
	}
}

func TestDecode(t *testing.T) {
	whole := Reason{VolumesApart, `"`, "v", "a", "b", ByNode, CheckFailing}
	for encoded, want := range map[string]Reason{
		"": {}, whole.Encode(): whole, `{"Code":"new","Later":1}`: {Code: "new"}, "{}": {Code: Other}, "x": {Code: Other},
	} {
		if got := Decode(encoded); got != want {
			t.Errorf("%q: got %+v, want %+v", encoded, got, want)
		}
	}
}

// Package diagnose tries the texts of tasks and errors.
