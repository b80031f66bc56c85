package task

import (
	"log/slog"
	"testing"

	"skein/manager/api"
)

func TestActivityChangesOnlyTheMessage(t *testing.T) {
	for _, tt := range []struct {
		name                string
		state               api.TaskState
		err, activity, want string
	}{
		{name: "a pull", state: api.TaskPreparing, activity: "pulling", want: "pulling"},
		{name: "its end", state: api.TaskPreparing, want: "preparing"},
		{name: "an error stays", state: api.TaskPreparing, err: "refused", activity: "pulling", want: "before"},
		{name: "a later state stays", state: api.TaskReady, activity: "pulling", want: "before"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got *api.TaskReport
			cfg := Config{Log: slog.New(slog.DiscardHandler), Report: func(r *api.TaskReport) { got = r }}
			w := newWorker(cfg, &api.Assignment{Desired: uint32(api.TaskRunning)}, nil, nil)
			w.publish(&api.TaskReport{State: uint32(tt.state), Message: "before", Err: tt.err, Time: 7})

			w.publishActivity(api.TaskPreparing, tt.activity)
			if got.Message != tt.want || got.Time != 7 || got.Err != tt.err {
				t.Errorf("got %v, want the message %q", got, tt.want)
			}
		})
	}
}
