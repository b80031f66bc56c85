package backups

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/backuppb"
	"skein/manager/feature"
	"skein/manager/images"
	"skein/manager/store"
	"skein/manager/store/decision"
)

// saveState saves the images that the state needs and the target lacks, and then the state, also if an image cannot be had.
func (s *saver) saveState(ctx context.Context) error {
	if err := s.Linearize(ctx); err != nil {
		return err
	}
	failed := s.saveImages(ctx)
	name := backup.Name{Kind: backup.Cluster, Time: time.Now(), Cluster: s.cluster}
	return errors.Join(failed, s.keep(ctx, name, s.Store.Snapshot()))
}

func imageName(img images.Own, cluster string) backup.Name {
	return backup.Name{Kind: backup.Image, Subject: img.Digest.Encoded(), Cluster: cluster}
}

func (s *saver) saveImages(ctx context.Context) (failed error) {
	var needed []images.Own
	var nodes []*store.Node
	err := s.Store.View(func(tx store.ReadTx) { needed, nodes = images.OwnInUse(tx, s.StackVersions), slices.Clone(tx.Nodes()) })
	if err != nil {
		return err
	}
	saved, err := s.list(ctx, backup.Name{Kind: backup.Image}.Prefix())
	if err != nil {
		return err
	}
	nodes = slices.DeleteFunc(nodes, func(n *store.Node) bool { return !feature.IsReady(n) })
	for _, img := range needed {
		name := imageName(img, s.cluster)
		if slices.ContainsFunc(saved, func(b backup.Backup) bool { return b.Name == name }) {
			continue
		}
		err := s.saveImage(ctx, img, name, nodes)
		if err != nil && img.ForRollback { // No node may have it any more, and the services run without it.
			s.run.Note = decision.OneLine("could not back up what a rollback needs: "+err.Error(), maxError)
			continue
		}
		failed = errors.Join(failed, err)
	}
	now := time.Now().UTC()
	return errors.Join(failed, s.update(ctx, s.job, func(st *state) {
		last := map[string]time.Time{}
		for _, b := range saved {
			if b.Cluster == s.cluster {
				last[b.Subject] = cmp.Or(st.Images[b.Subject], now)
			}
		}
		for _, img := range needed {
			last[img.Digest.Encoded()] = now
		}
		st.Images = last
	}))
}

// saveImage asks managers first, and then the node that made it: a worker could send anything.
func (s *saver) saveImage(ctx context.Context, img images.Own, name backup.Name, nodes []*store.Node) error {
	rank := func(n *store.Node) int {
		return slices.Index([]bool{n.Role == api.RoleManager, n.Id == img.Node, true}, true)
	}
	slices.SortStableFunc(nodes, func(a, b *store.Node) int { return rank(a) - rank(b) })
	var last error
	for _, n := range nodes {
		has := false
		last = s.nodes.Call(ctx, n.Id, func(ctx context.Context, c backuppb.NodeBackupsClient) error {
			// By the digest alone: a node has a promoted image under the name of the stack that has built it.
			stream, err := c.SaveImage(ctx, &backuppb.ImageRequest{Image: img.Digest.String()})
			if err != nil {
				return err
			}
			content := bufio.NewReader(backuppb.Content(stream))
			if _, err := content.Peek(1); err != nil {
				return err
			}
			has = true
			return s.keep(ctx, name, copyFrom(content))
		})
		if has {
			break
		}
	}
	if last != nil {
		return fmt.Errorf("image %s: %w", img.Name, last)
	}
	return nil
}

// restoreImages gives this manager's node the images that services need and that no registry need have. The others fetch them from there.
func (b *Backups) restoreImages(ctx context.Context, sel backup.Selection) (outcomes []backup.Outcome, _ error) {
	var needed []images.Own
	if err := b.Store.View(func(tx store.ReadTx) { needed = images.OwnInUse(tx, b.StackVersions) }); err != nil || len(needed) == 0 {
		return nil, err
	}
	opened, cluster, err := b.openTargets(sel)
	if err != nil {
		return nil, err
	}
	for _, img := range needed {
		name := imageName(img, cluster)
		err := errors.New("there is no target")
		for _, s := range opened {
			if err = b.loadImage(ctx, s, name, sel.Key); err == nil {
				break
			}
		}
		done := "restored"
		if err != nil && img.ForRollback {
			done, err = "not restored (only a rollback needs it): "+err.Error(), nil
		}
		outcomes = append(outcomes, outcome([]string{img.Name}, done, err))
	}
	return outcomes, nil
}

func (b *Backups) loadImage(ctx context.Context, s openTarget, name backup.Name, key string) error {
	return s.get(ctx, name, key, func(content io.Reader) error {
		return b.nodes.Call(ctx, b.NodeID, func(ctx context.Context, c backuppb.NodeBackupsClient) error {
			stream, err := c.LoadImage(ctx)
			if err == nil {
				_, err = upload(stream, func() error { return backuppb.Send(stream, copyFrom(content)) })
			}
			return err
		})
	})
}
