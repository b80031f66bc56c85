package destination

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// Folder is where backups are: a directory, a prefix in a bucket, or a repository of restic.
type Folder interface {
	Path(name string) string // for people, and for Locate
	Save(ctx context.Context, name string, content io.Reader) (size int64, err error)
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	List(ctx context.Context, prefix string) ([]File, error) // those whose names begin with prefix
	Remove(ctx context.Context, name string) error
}

// File is a backup in a folder.
type File struct {
	Name string
	Size int64 // -1: unknown
}

// Names lists all of a folder.
func Names(ctx context.Context, f Folder) (names []string, _ error) {
	files, err := f.List(ctx, "")
	for _, file := range files {
		names = append(names, file.Name)
	}
	return names, err
}

// BucketHelp is for the help of the verbs that take a bucket.
const BucketHelp = "For s3:// the key is that of AWS's tools: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the profile AWS_PROFILE. AWS_ENDPOINT_URL names another service than Amazon's."

// Locate finds the folder that a user named, or the one of a file, whose name it returns then.
func Locate(target string) (Folder, string, error) {
	if strings.HasPrefix(target, Scheme) {
		return ParseBucket(target)
	}
	if repository, ok := strings.CutPrefix(target, ResticScheme); ok {
		return &Restic{Repository: repository}, "", nil
	}
	if st, err := os.Stat(target); err == nil && st.IsDir() {
		return Directory(target), "", nil
	}
	return Directory(filepath.Dir(target)), filepath.Base(target), nil
}
