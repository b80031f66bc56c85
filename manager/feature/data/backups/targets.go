package backups

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/backup/destination"
	"skein/manager/api/backuppb"
	"skein/manager/api/schedule"
	"skein/manager/api/setting"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	targets store.Collection[target] = "backup-targets"

	maxTargets     = 100
	maxTargetBytes = 512 << 10 // with a bundle of certificates
	probeTimeout   = time.Minute
)

// target is stored. Its Nodes are ids: a node chooses its own host name.
type target struct {
	backup.Target
	// ClusterKey is the secret key that the cluster keeps.
	ClusterKey string `json:",omitempty"`
	// Generation is that of the cluster when the target was added: see feature.Held.
	Generation uint64 `json:",omitempty"`
}

func (t *target) held(tx store.ReadTx) bool { return feature.Held(tx, t.Generation) }

// hasRemovedNode reports whether the target is a directory on a node that is no longer in the cluster.
func (t *target) hasRemovedNode(tx store.ReadTx) bool {
	return slices.ContainsFunc(t.Nodes, func(id string) bool { return tx.Node(id) == nil })
}

func findTarget(tx store.ReadTx, name string) (*target, error) {
	doc := targets.Get(tx, name)
	if doc.Version == 0 {
		return nil, errkind.NotFound(`there is no target %.100s: an admin can add it with "skein backup target set"`, name)
	}
	return &doc.Value, nil
}

var passwordInURL = regexp.MustCompile(`(://[^/:@]*):[^/]*@`)

func (b *Backups) listTargets(ctx context.Context, r feature.Request) ([]backup.Target, error) {
	var warnings map[string]string
	var sameDisk map[string][]string
	if r.Query.Has("check") {
		refreshed, err := b.refreshWarnings(ctx)
		if err != nil {
			return nil, err
		}
		warnings = refreshed
		sameDisk, err = b.volumesOnSameDisk(ctx)
		if err != nil {
			return nil, err
		}
	}
	list := []backup.Target{}
	err := b.Store.View(func(tx store.ReadTx) {
		for _, doc := range targets.List(tx, "") {
			t := doc.Value.Target
			t.Account, t.Env, t.Held = backup.Account{}, nil, doc.Value.held(tx)
			if warning, checked := warnings[t.Name]; checked {
				t.Warning = warning
			}
			t.SameDisk = sameDisk[t.Name]
			t.URL = passwordInURL.ReplaceAllString(t.URL, "$1:***@")
			for i, id := range t.Nodes {
				t.Nodes[i] = cmp.Or(tx.Node(id).GetHostname(), id)
			}
			list = append(list, t)
		}
	})
	return list, err
}

func checkTarget(t *backup.Target) (err error) {
	t.Schedule, t.Keep, t.Held = cmp.Or(t.Schedule, backup.DefaultClusterSchedule), cmp.Or(t.Keep, backup.DefaultKeep), false
	t.Schedule = setting.BackupSchedule.Stored(t.Schedule)
	t.Keep = setting.BackupKeep.Stored(t.Keep)
	if t.RecoveryKey, err = backup.PublicKey(t.RecoveryKey); err != nil {
		return err
	}
	if _, err := backup.ParseKeep(t.Keep); err != nil {
		return fmt.Errorf("keep %w", err)
	}
	if _, err := schedule.Parse(t.Schedule, ""); err != nil && t.Schedule != backup.Off {
		return err
	}
	isBucket, isRestic := strings.HasPrefix(t.URL, destination.Scheme), strings.HasPrefix(t.URL, destination.ResticScheme)
	hasPassword := slices.ContainsFunc(t.Env, func(v string) bool { return strings.HasPrefix(v, "RESTIC_PASSWORD=") })
	switch {
	case !isBucket && !isRestic && !path.IsAbs(t.URL):
		return fmt.Errorf("%.200q: want s3://BUCKET/PREFIX/, an absolute path, or restic:REPOSITORY", t.URL)
	case path.IsAbs(t.URL) != (len(t.Nodes) > 0):
		return fmt.Errorf("a directory needs --node, and other targets do not accept it")
	case isBucket != (t.Account != backup.Account{}):
		return fmt.Errorf("an S3 bucket needs credentials, and other targets do not accept them")
	case t.Account.SessionToken != "":
		return fmt.Errorf("these credentials have a session token and would expire: use a long-lived access key")
	case isRestic != hasPassword:
		return fmt.Errorf("a restic repository needs RESTIC_PASSWORD, and other targets do not accept it")
	case isRestic && t.NoClusterKey:
		return fmt.Errorf("the cluster stores restic's password and can always read the repository: leave out --no-cluster-key")
	case t.Limit < 0:
		return fmt.Errorf("--limit must not be negative")
	case isBucket:
		t.URL = strings.TrimSuffix(t.URL, "/") + "/"
		_, _, err = destination.ParseBucket(t.URL)
	}
	return err
}

// setTarget tries the target while the admin waits, so that wrong settings are refused and never stored.
func (b *Backups) setTarget(ctx context.Context, r feature.Request, asked backup.Target) (none struct{}, err error) {
	if len(r.Body) > maxTargetBytes {
		return none, errkind.Invalid("a target has at most %d bytes", maxTargetBytes)
	}
	asked.Name = r.Ref
	if err := cmp.Or(backup.CheckTargetName(asked.Name), checkTarget(&asked)); err != nil {
		return none, errkind.Invalid("target %.100s: %v", asked.Name, err)
	}
	t := &target{Target: asked}
	b.Store.View(func(tx store.ReadTx) {
		for i := 0; i < len(t.Nodes) && err == nil; i++ {
			var n *store.Node
			n, err = tx.FindNode(t.Nodes[i])
			t.Nodes[i] = n.GetId()
		}
	})
	if err == nil {
		err = b.probe(ctx, t)
	}
	if err != nil {
		return none, errkind.Invalid("target %s: %v", t.Name, err)
	}
	t.Warning, _ = b.open(t).versioningWarning(ctx) // a bucket that takes backups is never refused for this
	_, err = b.Store.Update(ctx, func(tx store.WriteTx) (err error) {
		old := targets.Get(tx, t.Name)
		t.ClusterKey, t.Generation = old.Value.ClusterKey, old.Value.Generation
		if old.Version == 0 {
			t.Generation = tx.Cluster().GetGeneration()
			if len(targets.Names(tx, "")) >= maxTargets {
				return errkind.Exhausted("there are %d targets already: remove one", maxTargets)
			}
		}
		if t.NoClusterKey {
			t.ClusterKey = ""
		} else if t.ClusterKey == "" {
			t.ClusterKey, _, err = backup.NewKey()
		}
		if old.Value.URL != t.URL || old.Value.RecoveryKey != t.RecoveryKey { // what was saved does not count here
			forgetStates(tx, t.Name, nil)
		}
		tx.Add(targets.Expect(t.Name, old.Version), targets.Put(t.Name, *t))
		return err
	})
	return none, err
}

func (b *Backups) probe(ctx context.Context, t *target) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for _, id := range t.Nodes {
		err := b.nodes.Call(ctx, id, func(ctx context.Context, c backuppb.NodeBackupsClient) error {
			_, err := c.MarkDirectory(ctx, &backuppb.File{Directory: t.URL})
			return err
		})
		if err != nil {
			return err
		}
	}
	switch folder := b.open(t).Folder.(type) {
	case *destination.Restic:
		return folder.Prepare(ctx)
	case destination.Bucket:
		const name = "skein-target"
		_, err := folder.Save(ctx, name, strings.NewReader("Skein keeps backups here.\n"))
		if err == nil {
			_, err = folder.List(ctx, name)
		}
		return err
	}
	return nil
}

// removeTarget leaves the backups where they are.
func (b *Backups) removeTarget(ctx context.Context, r feature.Request) (struct{}, error) {
	_, err := b.Store.Update(ctx, func(tx store.WriteTx) error {
		if _, err := findTarget(tx, r.Ref); err != nil {
			return err
		}
		for _, j := range jobs(tx) {
			if j.service != nil && j.To == r.Ref {
				return errkind.Conflict("target %s is still used by volume %s: change the backup setting of service %s or of its stack first", r.Ref, j.Volume, j.service.Name)
			}
		}
		forgetStates(tx, r.Ref, nil)
		tx.Add(targets.Delete(r.Ref))
		return nil
	})
	return struct{}{}, err
}

// resume takes an admin's word that the cluster which this one was restored from is gone.
func (b *Backups) resume(ctx context.Context, _ feature.Request) (struct{}, error) {
	_, err := b.Store.Update(ctx, func(tx store.WriteTx) error {
		tx.Add(feature.Resume(tx))
		return nil
	})
	return struct{}{}, err
}
