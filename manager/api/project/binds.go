package project

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"skein/runtime/packed"
)

// Bounds of the files that travel with one deploy. With their specs they fit into one request. A bind that is past them is Packed.
const (
	MaxFiles        = 400
	MaxFilesBytes   = 1536 << 10
	MaxFileBytes    = 500<<10 - 1 // that of a secret
	MaxServiceFiles = 50          // each is a mount, and a container has room for few more
)

// Values of Bind.Decided.
const (
	BindFiles = "files"
	BindNode  = "node"
)

// Labels of a secret that managers have made of a file of the project: the file's path there, and the Bind.Path that it came with.
const (
	LabelFile = "io.skein.stack.file"
	LabelBind = "io.skein.stack.bind"
)

// MountFiles replaces the type of a bind that its user has no grant for: it has to become files. No stored spec has it.
const MountFiles mount.Type = "files"

// FolderMode is that of the tmpfs that stands for a bound folder. Nodes make such a tmpfs read-only once the files are in it. The spec cannot
// say so, since older nodes could then mount nothing there.
const FolderMode fs.FileMode = 0o555

// KindFile is the kind of a Change to a file that travels.
const KindFile = "file"

// Bind is what a client has found at a path of the project that services bind. Their specs have the bind; the leader, which knows what the
// stack has bound and written, decides whether the files take its place.
type Bind struct {
	Path   string // from the project's directory, such as ./conf
	Source string // as in the specs
	// Relative: the Compose file has Path, so Source depends on where the project is checked out.
	Relative bool `json:",omitempty"`
	// Decided is what the Compose file says, if anything.
	Decided string `json:",omitempty"`
	// Files are those that may travel. Without any, Why says why not, and Data that this is no doubt.
	Files []File `json:",omitempty"`
	Why   string `json:",omitempty"`
	Data  bool   `json:",omitempty"`
	// Packed takes the place of Files that are too large.
	Packed *Packed `json:",omitempty"`
	// Seeds are the files that git tracks in a writable folder. The folder stays a path of
	// the node, which copies them there.
	Seeds []File `json:",omitempty"`
	// Empty: it is a folder that is missing or empty here too, so tasks miss nothing. It is for the same managers.
	Empty bool `json:",omitempty"`
	// Untracked names some of the other files in that folder.
	Untracked []string `json:",omitempty"`
}

// BindOutcome is what a client has made of a Bind. Readers decide by it, and take only the payload from the fields.
// It is derived and never sent, because managers of 0.16.0 refuse a field that they do not know.
type BindOutcome string

const (
	// BindLeftToNode has no payload: the Compose file says "node".
	BindLeftToNode BindOutcome = "left to the node"
	// BindUploadForced has Files or Packed, which take the place of whatever the nodes have there. The Compose file says "files",
	// or the bind is a preview's, or a read-only file at its own place in a writable folder.
	BindUploadForced BindOutcome = "upload forced"
	// BindUploadOffered has Files or Packed. The leader takes them unless they could hide something that the nodes have.
	BindUploadOffered BindOutcome = "upload offered"
	// BindSeeded has Seeds, and Why it is not uploaded as a whole.
	BindSeeded BindOutcome = "seeded"
	// BindData is where tasks keep data, as Why says. Nobody expects an upload.
	BindData BindOutcome = "data"
	// BindEmpty is a folder that is missing or empty on the client, and not known to be for data. It has a Why.
	BindEmpty BindOutcome = "empty"
	// BindInDoubt is not uploaded, as Why says, although tasks may need the project's files there.
	BindInDoubt BindOutcome = "in doubt"
)

// Is reports whether the outcome is one of some.
func (o BindOutcome) Is(some ...BindOutcome) bool { return slices.Contains(some, o) }

// Outcome is the only reader that combines the fields. If a caller of the API has set fields that contradict each other, the first
// case decides.
func (b Bind) Outcome() BindOutcome {
	hasUpload := len(b.Files) > 0 || b.Packed != nil
	switch {
	case b.Decided == BindNode:
		return BindLeftToNode
	case hasUpload && b.Decided == BindFiles:
		return BindUploadForced
	case hasUpload:
		return BindUploadOffered
	case len(b.Seeds) > 0:
		return BindSeeded
	case b.Data:
		return BindData
	case b.Empty:
		return BindEmpty
	}
	return BindInDoubt
}

// reset drops the payload of the former outcome.
func (b *Bind) reset(why string) {
	*b = Bind{Path: b.Path, Source: b.Source, Relative: b.Relative, Decided: b.Decided, Why: why}
}

// SetFiles offers files for an upload as secrets.
func (b *Bind) SetFiles(files []File) {
	b.reset("")
	b.Files = files
}

// SetPacked offers an upload as an image.
func (b *Bind) SetPacked(p Packed) {
	b.reset("")
	b.Packed = &p
}

// ForceUpload leaves the leader no choice about an upload, as "files" in the Compose file does.
func (b *Bind) ForceUpload() { b.Decided = BindFiles }

// SetSeeds keeps Why, which the plan shows if the folder cannot begin to get seeds.
func (b *Bind) SetSeeds(seeds []File) {
	b.reset(b.Why)
	b.Seeds = seeds
}

// SetData makes the outcome BindData.
func (b *Bind) SetData(why string) {
	b.reset(why)
	b.Data = true
}

// SetEmpty makes the outcome BindEmpty, and keeps Why.
func (b *Bind) SetEmpty() {
	b.reset(b.Why)
	b.Empty = true
}

// SetInDoubt makes the outcome BindInDoubt.
func (b *Bind) SetInDoubt(why string) { b.reset(why) }

// HasFiles reports whether a bind can be uploaded, in either form.
func (b Bind) HasFiles() bool { return b.Outcome().Is(BindUploadForced, BindUploadOffered) }

// IsDecided reports whether the leader has no choice about a bind.
func (b Bind) IsDecided() bool { return b.Outcome().Is(BindLeftToNode, BindUploadForced) }

// HasSingleFile reports whether a bind can be uploaded, and is a file and no folder.
func (b Bind) HasSingleFile() bool {
	if !b.HasFiles() {
		return false
	}
	if b.Packed != nil {
		return b.Packed.IsFile
	}
	return len(b.Files) == 1 && b.Files[0].Name == ""
}

// Packed is a bound path whose files are uploaded before the deploy, and mounted as an image of the stack.
type Packed struct {
	packed.Layer
	IsFile bool `json:",omitempty"`
}

// KeptFiles says whether a Packed needs no upload.
type KeptFiles struct{ Stored bool }

// File is one file of a Bind.
type File struct {
	Name     string `json:",omitempty"` // below the bound folder; empty if the file itself is bound
	Mode     fs.FileMode
	UID, GID int    `json:",omitempty"`
	Content  []byte `json:",omitempty"`
}

// Within reports whether a path is dir or below it.
func Within(name, dir string) bool {
	name, dir = path.Clean(name), path.Clean(dir)
	return name == dir || strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/")
}
