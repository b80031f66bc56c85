package tasklogs

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/logfollow"
)

const part = logfollow.PartBytes

// piece is a chunk or a line: its stream, its size, and the second at which it was written.
type piece struct{ stream, size, second int }

func chunksOf(pieces []piece) (chunks []*api.LogChunk) {
	for _, p := range pieces {
		at := time.Duration(p.second) * time.Second
		chunks = append(chunks, &api.LogChunk{Time: int64(at), Stream: uint32(p.stream), Line: bytes.Repeat([]byte("x"), p.size)})
	}
	return chunks
}

// recordingConfig reads from the node, and appends each line to got.
func recordingConfig(node *fakeNode, got *[]piece) Config {
	cfg := node.config(-1)
	cfg.Stderr = true
	cfg.Writer = func(Task) func(*api.LogChunk) error {
		return func(c *api.LogChunk) error {
			*got = append(*got, piece{int(c.Stream), len(c.Line), int(time.Duration(c.Time) / time.Second)})
			return nil
		}
	}
	return cfg
}

// A client resumes by counting lines, so every kind of read must make the same ones.
func TestLongLinesAreJoined(t *testing.T) {
	mebibyte := slices.Repeat([]piece{{1, part, 1}}, logfollow.MaxLineBytes/part)

	for _, test := range []struct {
		name         string
		chunks, want []piece
	}{
		{"a line that just fits a record", []piece{{1, part - 1, 1}, {1, 5, 1}}, []piece{{1, part - 1, 1}, {1, 5, 1}}},
		{"three parts", []piece{{1, part, 1}, {1, part, 1}, {1, 7, 2}, {1, 5, 2}}, []piece{{1, 2*part + 7, 2}, {1, 5, 2}}},
		{"an empty last part", []piece{{1, part, 1}, {1, 0, 1}}, []piece{{1, part, 1}}},
		{"both streams", []piece{{1, part, 1}, {2, part, 1}, {2, 1, 1}, {1, 2, 1}}, []piece{{2, part + 1, 1}, {1, part + 2, 1}}},
		{"the longest line", append(slices.Clone(mebibyte), piece{1, 0, 1}), []piece{{1, 1 << 20, 1}}},
		{"a longer one", append(slices.Clone(mebibyte), piece{1, 1, 2}), []piece{{1, 1 << 20, 1}, {1, 1, 2}}},
		{"a pause", []piece{{1, part, 1}, {1, 7, 4}}, []piece{{1, part, 1}, {1, 7, 4}}},
		{"a pause while the other stream goes on", []piece{{1, part, 1}, {2, 7, 4}}, []piece{{1, part, 1}, {2, 7, 4}}},
		{"no end", []piece{{1, part, 1}, {1, part, 1}}, []piece{{1, 2 * part, 1}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				check := func(read string, got []piece) {
					if !slices.Equal(got, test.want) {
						t.Errorf("%s: got %v, want %v", read, got, test.want)
					}
				}
				node := &fakeNode{tasks: 1, state: swarm.TaskStateRunning, log: chunksOf(test.chunks)}
				tasks, _ := node.list(t.Context())

				var past []piece
				merge := New(t.Context(), recordingConfig(node, &past))
				merge.InOrder(tasks)
				merge.Wait()
				check("the past", past)

				// The follower is asked before it ends, so an unfinished line must have come by the timer.
				var followed []piece
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				node.cutAfter = string(node.log[0].Line)
				go Follow(ctx, recordingConfig(node, &followed), Subject{Tasks: tasks, List: node.list})
				synctest.Sleep(time.Minute)
				check("a follower whose read is cut", followed)

				cancel()
				time.Sleep(time.Minute) // for the fake node's poll to end
			})
		})
	}
}

func TestUnfinishedLinesOfAllTasksAreBounded(t *testing.T) {
	heldBytes, added, written := 0, 0, 0
	count := func(c *api.LogChunk) error {
		written += len(c.Line)
		return nil
	}

	var joiners []*joiner
	chunk := chunksOf([]piece{{1, part, 1}})[0]
	for range 2 * maxHeldBytes / logfollow.MaxLineBytes {
		j := &joiner{out: count, heldBytes: &heldBytes}
		joiners = append(joiners, j)
		for range logfollow.MaxLineBytes / part {
			_ = j.add(chunk)
			added += part
		}
	}
	if held := added - written; held > maxHeldBytes {
		t.Errorf("%d bytes are held", held)
	}

	for _, j := range joiners {
		_ = j.flush()
	}
	if written != added || heldBytes != 0 {
		t.Errorf("%d of %d bytes are written, and %d count as held", written, added, heldBytes)
	}
}
