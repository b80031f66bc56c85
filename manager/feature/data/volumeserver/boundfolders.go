package volumeserver

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/backoff"
)

// Here the leader asks nodes for the folders of o=bind volumes that no claim has shown. Nodes of every version answer that.
// It learns of the folders below /etc that single replicas write to in the same way.

const (
	// searchGap gathers the changes of a busy cluster into one search for unrecorded tasks.
	searchGap = time.Second
	// lookTimeout is shorter than a node's patience with its claim, which may be waiting for the look.
	lookTimeout = 10 * time.Second
)

// recordBoundFolders records running tasks where they are, until ctx ends.
func (s *Server) recordBoundFolders(ctx context.Context) error {
	watcher := s.env.Store.Watch(store.KindTask)
	defer watcher.Close()

	var answered map[volumes.FolderUse]bool
	for {
		watcher.Discard()
		var isComplete bool
		answered, isComplete = s.recordUses(ctx, answered)

		if err := backoff.Sleep(ctx, searchGap); err != nil {
			return err
		}
		if isComplete {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-watcher.C():
			}
		}
	}
}

// recordUses returns the uses that need no further question. A folder on a network file system never gets a record.
func (s *Server) recordUses(ctx context.Context, earlier map[volumes.FolderUse]bool) (answered map[volumes.FolderUse]bool, isComplete bool) {
	var uses []volumes.FolderUse
	if err := s.view(func(_ store.ReadTx, c *volumes.Catalog) { uses = c.UnrecordedUses() }); err != nil {
		s.env.Log.Debug("search for bound folders", "err", err) // Lists report a record that does not decode.
		return earlier, false
	}

	errs := make([]error, len(uses))
	var group errgroup.Group
	group.SetLimit(refreshesAtOnce)
	for i, use := range uses {
		if !earlier[use] {
			group.Go(func() error {
				errs[i] = s.recordUse(ctx, use)
				return errs[i]
			})
		}
	}
	err := group.Wait()
	if err != nil {
		s.env.Log.Debug("record a bound folder", "err", err)
	}

	answered = map[volumes.FolderUse]bool{}
	for i, use := range uses {
		answered[use] = errs[i] == nil
	}
	return answered, err == nil
}

func (s *Server) recordUse(ctx context.Context, use volumes.FolderUse) error {
	// This comes before the look, after which the node would list the folder of a free service for ever.
	var needsRecord bool
	err := s.decide(ctx, func(c *volumes.Catalog) error {
		needsRecord = c.NeedsRecord(use)
		return nil
	})
	if err != nil || !needsRecord {
		return err
	}

	if err := s.lookForFolder(ctx, use); err != nil {
		return err
	}
	return s.decide(ctx, func(c *volumes.Catalog) error {
		c.RecordUse(use)
		return nil
	})
}

// lookForFolder returns when the node has reported the folder, if it has it on a disk of its own.
func (s *Server) lookForFolder(ctx context.Context, use volumes.FolderUse) error {
	var node *store.Node
	s.env.Store.View(func(tx store.ReadTx) { node = tx.Node(use.Node) })
	if node == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	return s.refresh(ctx, node, &volumepb.RefreshRequest{Name: use.Folder})
}

// adviseOneNode amends the answer to a task whose folder is missing. The scheduler tries one node after another, which finds a folder
// that is on any of them. But whoever is told to create it on each ends up with several, so all errors name the first node, and the
// task is sent there once that has the folder.
func (s *Server) adviseOneNode(ctx context.Context, r *volumepb.ClaimRequest, answer *volumepb.Answer) error {
	missing := answer.MissingFolder
	advised, _ := s.advisedNodes.LoadOrStore(missing.Path, r.NodeId)
	use := volumes.FolderUse{Task: r.TaskId, Node: advised.(string), Folder: missing.Path}
	if use.Node == r.NodeId {
		return nil
	}

	var isPossible bool
	var host string
	err := s.view(func(tx store.ReadTx, c *volumes.Catalog) {
		isPossible = c.MayBeginOn(use)
		host = tx.Node(use.Node).GetHostname()
	})
	if err != nil {
		return err
	}
	if !isPossible || s.lookForFolder(ctx, use) != nil {
		s.advisedNodes.Store(missing.Path, r.NodeId)
		return nil
	}

	var isSent bool
	err = s.decide(ctx, func(c *volumes.Catalog) error {
		isSent = c.MayBeginOn(use) && c.RecordUse(use)
		return nil
	})
	missing.CreateOn = host
	if isSent {
		s.advisedNodes.Delete(missing.Path)
		answer.MissingFolder = nil
		answer.Wait = fmt.Sprintf("folder %s is on node %s", missing.Path, host)
	}
	return err
}
