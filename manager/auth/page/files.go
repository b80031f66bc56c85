package page

import (
	"context"
	"time"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// files are named by their stacks.
const files store.Collection[account.StackFile] = "stack-files"

const (
	maxFiles = 200
	// orphanLife keeps the file of a first deploy that has failed, so that it can be corrected.
	orphanLife = 24 * time.Hour
)

func (s *server) file(_ context.Context, r feature.Request) (f account.StackFile, _ error) {
	err := s.store.View(func(tx store.ReadTx) { f = files.Get(tx, r.Ref).Value })
	return f, err
}

func (s *server) saveFile(ctx context.Context, r feature.Request, f account.StackFile) (struct{}, error) {
	if len(r.Body) > 2*account.MaxStackFile { // JSON escapes
		return struct{}{}, errkind.Invalid("the file of stack %.100s has more than %d bytes: deploy it from the command line", r.Ref, account.MaxStackFile)
	}
	f.Author, f.Saved = r.Author.String(), time.Now()
	_, err := s.store.Update(ctx, func(tx store.WriteTx) error {
		if f.Text == "" {
			tx.Add(files.Delete(r.Ref))
			return nil
		}
		if dropOrphans(tx, r.Ref) >= maxFiles {
			return errkind.Exhausted("the cluster keeps the files of %d stacks already: keep this one yourself", maxFiles)
		}
		tx.Add(files.Put(r.Ref, f))
		return needLevel(tx)
	})
	return struct{}{}, err
}

// dropOrphans removes the files of other stacks that are gone, and counts the rest.
func dropOrphans(tx store.WriteTx, own string) (left int) {
	deployed := map[string]bool{}
	for _, svc := range tx.Services() {
		deployed[svc.Spec.Labels[api.StackLabel]] = true
	}
	for _, stack := range files.Names(tx, "") {
		switch {
		case stack == own:
		case !deployed[stack] && time.Since(files.Get(tx, stack).Value.Saved) > orphanLife:
			tx.Add(files.Delete(stack))
		default:
			left++
		}
	}
	return left
}
