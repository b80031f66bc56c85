package client

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/buildkit/client"
)

// oneValue hides the word "marker", unless an image has it.
type oneValue struct{ images []string }

func (*oneValue) Message(text string) string { return strings.ReplaceAll(text, "marker", "(hidden)") }
func (h *oneValue) AddImage(name string)     { h.images = append(h.images, name) }

func (*oneValue) Decided(text string) int {
	for i := range text {
		if strings.HasPrefix("marker", text[i:]) {
			return i
		}
	}
	return len(text)
}

func TestHidingInChunks(t *testing.T) {
	for _, test := range []struct {
		name   string
		chunks []string
		want   string // what is shown after each chunk, and at the step's end
	}{
		{"a whole value", []string{"a marker\n"}, "a (hidden)\n|"},
		{"a split value", []string{"a mar", "k", "er b"}, "a ||(hidden) b|"},
		{"a line without an end", []string{"50%"}, "50%|"},
		{"a beginning that leads nowhere", []string{"mar", "ch"}, "|march|"},
		{"a value at the end", []string{"a marker"}, "a |(hidden)"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var updates []*client.SolveStatus
			for _, chunk := range test.chunks {
				updates = append(updates, &client.SolveStatus{Logs: []*client.VertexLog{{Vertex: "step", Data: []byte(chunk)}}})
			}
			updates = append(updates, &client.SolveStatus{Vertexes: []*client.Vertex{{Digest: "step", Completed: &time.Time{}}}})

			filter := progressFilter{&oneValue{}, map[logStream]string{}}
			shown := make([]string, len(updates))
			for i, update := range updates {
				filter.hide(update)
				for _, log := range update.Logs {
					shown[i] += string(log.Data)
				}
			}

			if got := strings.Join(shown, "|"); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestHidingInSteps(t *testing.T) {
	hider := &oneValue{}
	run := &client.Vertex{Name: "[2/2] RUN login marker", Error: `process "login marker" failed`}
	lookup := &client.Vertex{Name: "[internal] load metadata for docker.io/library/node:20-slim"}

	progressFilter{hider, map[logStream]string{}}.hide(&client.SolveStatus{Vertexes: []*client.Vertex{lookup, run}})

	if strings.Contains(run.Name+run.Error, "marker") {
		t.Errorf("got %q and %q", run.Name, run.Error)
	}
	if got := strings.Join(hider.images, " "); got != "docker.io/library/node:20-slim node:20-slim" {
		t.Errorf("the visible images are %q", got)
	}
}
