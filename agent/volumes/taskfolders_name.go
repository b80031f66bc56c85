package volumes

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"
)

// This file says what the name of a task's folder records, and which task may inherit the folder.

// FolderTag is a short digest of an image's name and tag, or one of these constants.
type FolderTag string

const (
	// UnknownTag is that of a folder which 0.13.0 has named.
	UnknownTag FolderTag = ""
	// NoTag matches no tag, not even itself. An image that is named by its digest alone has it.
	NoTag FolderTag = "none"
)

// TagOf returns the same for all spellings of a tag, whichever digest it is pinned to.
func TagOf(image string) FolderTag {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return NoTag
	}

	tagged, hasTag := reference.TagNameOnly(named).(reference.Tagged)
	if !hasTag {
		return NoTag
	}
	return FolderTag(digest.FromString(named.Name() + ":" + tagged.Tag()).Encoded()[:16])
}

// TaskFolder is what the name of a task's folder says.
type TaskFolder struct {
	ImageID      string // without "sha256:"
	Tag          FolderTag
	ImageCreated time.Time
	TaskID       string
}

// Name has the image first and the task last, where 0.13.0 looks for them after a downgrade.
func (f TaskFolder) Name() string {
	return fmt.Sprintf("%s.%s.%d.%s", f.ImageID, f.Tag, max(f.ImageCreated.Unix(), 0), f.TaskID)
}

// ParseTaskFolder reads a Name, or the IMAGE.TASK of 0.13.0.
func ParseTaskFolder(name string) (_ TaskFolder, ok bool) {
	parts := strings.Split(name, ".")
	if digest.SHA256.Validate(parts[0]) != nil {
		return TaskFolder{}, false
	}

	switch len(parts) {
	case 2:
		return TaskFolder{ImageID: parts[0], TaskID: parts[1]}, true
	case 4:
		seconds, err := strconv.ParseInt(parts[2], 10, 64)
		return TaskFolder{ImageID: parts[0], Tag: FolderTag(parts[1]), ImageCreated: time.Unix(seconds, 0), TaskID: parts[3]}, err == nil
	}
	return TaskFolder{}, false
}

// Successor is a task that is about to start.
type Successor struct {
	TaskFolder
	// SavesNothing: its server would load an old dump at each start, and never replace it.
	SavesNothing bool
	// Persists: its server is no cache, so it keeps its files with any image, as it would in a named volume.
	Persists bool
	// ShipsFiles: its image has files of its own, which the folder of another image would hide.
	ShipsFiles bool
}

// Inherits reports whether the task may continue with the files of an idle folder. What is unknown counts for keeping them.
func (s Successor) Inherits(idle TaskFolder) bool {
	if s.SavesNothing {
		return false
	}
	if s.Persists || s.ImageID == idle.ImageID {
		return true
	}

	mayHaveSameTag := s.Tag != NoTag && (s.Tag == idle.Tag || idle.Tag == UnknownTag)

	// An older server may crash on a newer dump. Reproducible builds give the epoch as their date.
	created := s.ImageCreated.Unix()
	isOlder := created > 0 && created < idle.ImageCreated.Unix()

	return mayHaveSameTag && !isOlder && !s.ShipsFiles
}
