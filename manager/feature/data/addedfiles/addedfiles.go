// Package addedfiles asks nodes which files tasks have added to their images. Plans and updates of one service both do, before they refuse.
package addedfiles

import (
	"context"
	"sync"
	"time"

	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/volumes"
)

const (
	// timeout is for all questions together, so that no node that hangs holds up a command.
	timeout = 10 * time.Second
	// maxCalls bounds the connections of one command.
	maxCalls = 32
)

// Ask returns the answers that it gets. A node that is down, slow or of 0.16.0 gives none.
func Ask(ctx context.Context, env feature.Env, questions []volumes.FilesQuestion) volumes.AddedFiles {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	nodes := feature.NodesOf(env, volumepb.NewNodeVolumesClient)
	answers := make([]*volumepb.AddedFiles, len(questions))
	var calls sync.WaitGroup
	turns := make(chan struct{}, maxCalls)

	for i, q := range questions {
		if q.Node == "" {
			continue
		}

		turns <- struct{}{}
		calls.Go(func() {
			defer func() { <-turns }()
			_ = nodes.Call(ctx, q.Node, func(ctx context.Context, client volumepb.NodeVolumesClient) (err error) {
				answers[i], err = client.FindAddedFiles(ctx, q.Request())
				return err
			})
		})
	}
	calls.Wait()

	added := volumes.AddedFiles{}
	for i, answer := range answers {
		if answer != nil {
			added[questions[i]] = answer.Examples
		}
	}
	return added
}
