package logsearch

import (
	"context"
	"time"

	"skein/manager/api/logspb"
	"skein/manager/feature"
	"skein/manager/store"
)

// tailLines are enough for a few stack traces among the lines of an access log.
const tailLines = 300

// Tail returns a function that reads the last lines of a service's tasks on a node. A node that does not answer has none.
func Tail(env feature.Env) func(ctx context.Context, nodeID, service string, since time.Time) []string {
	return func(ctx context.Context, nodeID, service string, since time.Time) (lines []string) {
		var node *store.Node
		env.Store.View(func(tx store.ReadTx) { node = tx.Node(nodeID) })
		if node == nil || env.DialNode == nil {
			return nil
		}
		found, err := ask(ctx, env, node, &logspb.Query{Services: []string{service}, Since: since.UnixNano(), Limit: tailLines})
		if err != nil {
			return nil
		}
		found.Trim(tailLines)
		for _, m := range found.Matches {
			lines = append(lines, string(m.Text))
		}
		return lines
	}
}
