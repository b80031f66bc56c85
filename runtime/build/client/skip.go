package client

import (
	"context"
	"io/fs"
	"path/filepath"

	"github.com/tonistiigi/fsutil"
)

// skippingFS is a build context without some directories. It does not open them, since their owner may be another user.
type skippingFS struct {
	fsutil.FS
	root    string
	skipDir func(path string) bool
}

func (s skippingFS) Walk(ctx context.Context, target string, visit fs.WalkDirFunc) error {
	return s.FS.Walk(ctx, target, func(path string, entry fs.DirEntry, err error) error {
		if entry != nil && entry.IsDir() && s.skipDir(filepath.Join(s.root, path)) {
			return fs.SkipDir
		}
		return visit(path, entry, err)
	})
}
