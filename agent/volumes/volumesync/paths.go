// This file tells the leader whether this node has the files that a deploying client sees at a path.

package volumesync

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"skein/agent/engine/tasks/seeds"
	"skein/manager/api/volumepb"
)

// InspectPath implements volumepb.NodeVolumesServer. What cannot be read counts as missing.
func (s *Syncer) InspectPath(_ context.Context, q *volumepb.PathQuestion) (*volumepb.PathAnswer, error) {
	info, err := os.Stat(q.Path)
	if err != nil {
		return &volumepb.PathAnswer{}, nil
	}
	if info.IsDir() {
		return inspectFolder(q), nil
	}

	isSample := len(q.Samples) == 1 && q.Samples[0].Name == "" && isSameFile(info, q.Samples[0])
	return &volumepb.PathAnswer{HasFiles: true, HasSamples: isSample}, nil
}

func inspectFolder(q *volumepb.PathQuestion) *volumepb.PathAnswer {
	answer := &volumepb.PathAnswer{}

	// A grant is for one path. So neither a name nor a link that a task has made may lead out of it.
	root, err := os.OpenRoot(q.Path)
	if err != nil {
		return answer
	}
	defer root.Close()

	if folder, err := root.Open("."); err == nil {
		names, _ := folder.Readdirnames(1)
		answer.HasFiles = len(names) > 0
		_ = folder.Close()
	}
	answer.HasSamples = hasSamples(root, q.Samples)
	answer.InCheckout = seeds.InCheckout(filepath.Join(q.Path, "any"))
	return answer
}

// hasSamples lets a file be newer than its sample, since a task may have written to it meanwhile. A copy that the node has made is newer
// too, so one file must be the very same.
func hasSamples(root *os.Root, samples []*volumepb.FileSample) (confirmed bool) {
	for _, sample := range samples {
		info, err := root.Lstat(sample.Name)
		switch {
		case err != nil:
			return false
		case isSameFile(info, sample):
			confirmed = true
		case !info.ModTime().After(time.Unix(0, sample.Modified)):
			return false
		}
	}
	return confirmed
}

// isSameFile also accepts a time without its fraction, as tar and scp -p leave it.
func isSameFile(info fs.FileInfo, sample *volumepb.FileSample) bool {
	modified := time.Unix(0, sample.Modified)
	hasSameTime := info.ModTime().Equal(modified) || info.ModTime().Equal(modified.Truncate(time.Second))
	return info.Mode().IsRegular() && info.Size() == sample.Size && hasSameTime
}
