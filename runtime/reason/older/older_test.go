package older

import (
	"testing"

	"skein/runtime/reason"
)

func TestUpdatesOfOlderLeaders(t *testing.T) {
	const task = "0123456789abcdefghijklmno"
	for _, c := range []struct {
		updating bool
		message  string
		want     reason.Reason
	}{
		{true, "update in progress", reason.Reason{Code: reason.Rolling}},
		{true, "canary: the new version gets 10% of the requests", reason.Reason{Code: reason.Canary}},
		{false, "update paused due to failure or early termination of task " + task + ": x", reason.TaskFailed.About(task)},
		{false, "rollback completed: update rolled back due to `skein service abort`", reason.Reason{Code: reason.CanaryAborted}},
		{false, "rollback completed: stack rolled back due to failure of deploy shop.2: x", reason.Reason{Code: reason.DeployFailed}},
		{false, "stack rolled back on request", reason.Reason{Code: reason.StackRollback}},
		{false, "manually requested rollback", reason.Reason{Code: reason.Requested}},
		{false, "rollback completed", reason.Reason{}},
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
			if r := FromTaskText(placed, "", text); (r.Code == "") != (text == "") || reason.Decode(r.Encode()).Code != r.Code {
				t.Errorf("%q: got %+v", text, r)
			}
		}
	})
}
