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
	whole := Reason{VolumesApart, `"`, "v", "a", "b"}
	for encoded, want := range map[string]Reason{
		"": {}, whole.Encode(): whole, `{"Code":"new","Later":1}`: {Code: "new"}, "{}": {Code: Other}, "x": {Code: Other},
	} {
		if got := Decode(encoded); got != want {
			t.Errorf("%q: got %+v, want %+v", encoded, got, want)
		}
	}
}

// Package diagnose tries the texts of tasks and errors.
func TestUpdatesOfOlderLeaders(t *testing.T) {
	const task = "0123456789abcdefghijklmno"
	for _, c := range []struct {
		updating bool
		message  string
		want     Reason
	}{
		{true, "update in progress", Reason{Code: Rolling}},
		{true, "canary: the new version gets 10% of the requests", Reason{Code: Canary}},
		{false, "update paused due to failure or early termination of task " + task + ": x", TaskFailed.About(task)},
		{false, "rollback completed: update rolled back due to `skein service abort`", Reason{Code: CanaryAborted}},
		{false, "rollback completed: stack rolled back due to failure of deploy shop.2: x", Reason{Code: DeployFailed}},
		{false, "stack rolled back on request", Reason{Code: StackRollback}},
		{false, "manually requested rollback", Reason{Code: Requested}},
		{false, "rollback completed", Reason{}},
	} {
		if got := FromUpdateText(c.updating, c.message); got != c.want {
			t.Errorf("%q: got %+v, want %+v", c.message, got, c.want)
		}
	}
}

func FuzzTexts(f *testing.F) {
	f.Add("no suitable node (its volume group has x on a and y on b: bring them")
	f.Add("ulimit nofile")
	f.Fuzz(func(t *testing.T, text string) {
		for _, placed := range []bool{true, false} {
			if r := FromTaskText(placed, "", text); (r.Code == "") != (text == "") || Decode(r.Encode()).Code != r.Code {
				t.Errorf("%q: got %+v", text, r)
			}
		}
	})
}
