package deploy

import (
	"context"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/runtime/errkind"
)

// This file keeps the Compose file that the web UI sends after a deploy. It stands in for the record until a deploy brings one.

// pageFiles are named by their stacks.
const pageFiles store.Collection[account.StackFile] = "stack-files"

const (
	maxPageFiles = 200
	// orphanLife keeps the file of a first deploy that has failed, so that it can be corrected.
	orphanLife = 24 * time.Hour
)

func (s *server) file(_ context.Context, r feature.Request) (f account.StackFile, _ error) {
	err := s.Store.View(func(tx store.ReadTx) {
		f = pageFiles.Get(tx, r.Ref).Value
		if source := appvars.SourceAt(tx, r.Ref, appvars.AfterAllRevisions); len(source.Files) == 1 && source.Time.After(f.Saved) {
			f = account.StackFile{
				Text: source.Files[0].Text, Variables: ledger.SortedKeys(source.Values), Profiles: strings.Join(source.Profiles, ","),
				Deploy: source.Deploy, Author: source.Author, Saved: source.Time,
			}
		}
	})
	return f, err
}

// pageSource returns such a file in the form of the record; nil if there is none.
func pageSource(tx store.ReadTx, stack string) *project.Source {
	f := pageFiles.Get(tx, stack).Value
	if f.Text == "" {
		return nil
	}
	return &project.Source{
		Files: []project.SourceFile{{Name: "compose.yaml", Text: f.Text}}, Profiles: strings.Fields(strings.ReplaceAll(f.Profiles, ",", " ")),
		Deploy: f.Deploy, Author: f.Author, Time: f.Saved,
		Outdated: f.Deploy != project.ID(stack, ledger.Stacks.Get(tx, stack).Value.Latest()),
	}
}

func (s *server) saveFile(ctx context.Context, r feature.Request, f account.StackFile) (struct{}, error) {
	if len(r.Body) > 2*account.MaxStackFile { // JSON escapes
		return struct{}{}, errkind.Invalid("the file of stack %.100s has more than %d bytes: deploy it from the command line", r.Ref, account.MaxStackFile)
	}
	f.Author, f.Saved = r.Author.String(), time.Now()
	_, err := s.Store.Update(ctx, func(tx store.WriteTx) error {
		if f.Text == "" {
			tx.Add(pageFiles.Delete(r.Ref))
			return nil
		}
		if dropOrphans(tx, r.Ref) >= maxPageFiles {
			return errkind.Exhausted("the cluster keeps the files of %d stacks already: keep this one yourself", maxPageFiles)
		}
		tx.Add(pageFiles.Put(r.Ref, f))
		return nil
	})
	return struct{}{}, err
}

// dropOrphans removes the files of other stacks that are gone, and counts the rest.
func dropOrphans(tx store.WriteTx, own string) (left int) {
	deployed := map[string]bool{}
	for _, svc := range tx.Services() {
		deployed[svc.Spec.Labels[api.StackLabel]] = true
	}
	for _, stack := range pageFiles.Names(tx, "") {
		switch {
		case stack == own:
		case !deployed[stack] && time.Since(pageFiles.Get(tx, stack).Value.Saved) > orphanLife:
			tx.Add(pageFiles.Delete(stack))
		default:
			left++
		}
	}
	return left
}
