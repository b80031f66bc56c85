package follow

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"skein/agent/volumes"
	"skein/agent/volumes/unwritten"
)

// node has one volume. Trees are written as "NAME=CONTENT DIRECTORY/ LINK->TARGET".
type node struct {
	*testing.T
	Volume
	state string
	// running has the directory of each task that runs, by its image.
	running map[string]*os.Root
}

func newNode(t *testing.T) *node {
	n := &node{T: t, state: fastTempDir(t), running: map[string]*os.Root{}}
	n.Volume.Name = "v"
	n.restart()
	_, _, err := n.Store.Create(volumes.Volume{Name: "v"})
	n.must(err)
	t.Cleanup(func() { afterStep = func() {} })
	return n
}

// fastTempDir avoids the disk, where each copy would wait for the writes of all other tests.
func fastTempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "follow")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func (n *node) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *node) restart() {
	if n.Writes != nil {
		n.Writes.Close()
	}

	log := slog.New(slog.DiscardHandler)
	var err error
	n.Store, err = volumes.New(filepath.Join(n.state, "volumes"), log)
	n.must(err)
	n.Writes = unwritten.Open(filepath.Join(n.state, "unwritten"), func() {}, log)
	n.Cleanup(n.Writes.Close)
}

func (n *node) put(dir, tree string) {
	n.Helper()
	for item := range strings.FieldsSeq(tree) {
		name, content, isFile := strings.Cut(item, "=")
		name, target, isLink := strings.Cut(name, "->")
		full := filepath.Join(dir, name)
		n.must(os.MkdirAll(filepath.Dir(full), 0o755))
		switch {
		case isFile:
			n.must(os.WriteFile(full, []byte(content), 0o644))
		case isLink:
			n.must(os.Symlink(target, full))
		default:
			n.must(os.MkdirAll(full, 0o755))
		}
	}
}

func (n *node) image(tree string) *os.File {
	dir, err := os.MkdirTemp(n.state, "image")
	n.must(err)
	n.put(dir, tree)
	src, err := os.Open(dir)
	n.must(err)
	n.Cleanup(func() { src.Close() })
	return src
}

func treeOf(files fs.FS) string {
	var items []string
	_ = fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if target, err := fs.ReadLink(files, name); err == nil {
			items = append(items, name+"->"+target)
		} else if content, err := fs.ReadFile(files, name); err == nil {
			items = append(items, name+"="+string(content))
		} else if children, _ := fs.ReadDir(files, name); len(children) == 0 && name != "." {
			items = append(items, name+"/")
		}
		return nil
	})
	return strings.Join(items, " ")
}

func (n *node) want(files fs.FS, tree string) {
	n.Helper()
	if got := treeOf(files); got != tree {
		n.Errorf("got %q, want %q", got, tree)
	}
}

func (n *node) files() fs.FS { return os.DirFS(n.data()) }

func (n *node) spares() (trees []string) {
	for _, v := range n.Store.List() {
		if v.Name != n.Volume.Name {
			trees = append(trees, treeOf(os.DirFS(n.Store.Path(v.Name))))
		}
	}
	return trees
}

func (n *node) fillNamed(tree string) {
	n.must(n.RecordFill(Origin{Image: tree}, n.image(tree)))
	n.must(n.Store.Populate("v", n.image(tree), false))
}

func (n *node) fillAnonymous(tree string) {
	n.Writes.Expect(n.data())
	n.Writes.Has(n.data())
	n.must(n.Writes.CopyImage(n.data(), func() error { return n.Store.Populate("v", n.image(tree), false) }))
	n.must(n.SetOrigin(Origin{Image: tree}))
}

func (n *node) update(tree string) error {
	err := n.Update(Origin{Image: tree}, n.image(tree))
	n.settle()
	return err
}

// run stands for a container's mount, which follows renames as an open directory does.
func (n *node) run(image string) *os.Root {
	root, err := os.OpenRoot(n.data())
	n.must(err)
	n.Cleanup(func() { root.Close() })
	n.running[image] = root
	return root
}

func (n *node) end(image string) {
	delete(n.running, image)
	n.settle()
}

func (n *node) users(dir string) (Origin, bool) {
	info, err := os.Stat(dir)
	n.must(err)
	for image, root := range n.running {
		if mounted, err := root.Stat("."); err == nil && os.SameFile(info, mounted) {
			return Origin{Image: image}, true
		}
	}
	return Origin{}, false
}

func (n *node) settle() {
	n.Helper()
	n.must(n.FinishUpdate())
	_, err := n.Settle(n.users)
	n.must(err)
}

// atStep calls f at a step of what follows, counted from 0.
func atStep(step int, f func()) {
	afterStep = func() {
		step--
		if step == -1 {
			f()
		}
	}
}

var errCrash = errors.New("the daemon has died")

func crash() { panic(errCrash) }

// survive runs f, and starts the daemon again if that crashes.
func (n *node) survive(f func()) (hasCrashed bool) {
	defer func() {
		afterStep = func() {}
		if cause := recover(); cause == errCrash {
			hasCrashed = true
			n.restart()
		} else if cause != nil {
			panic(cause)
		}
	}()
	f()
	return false
}

func TestANamedVolumeFollows(t *testing.T) {
	tests := []struct {
		name   string
		images []string
		made   string // by the runtime, after the first image
		pinned []string
		want   string
	}{
		{name: "the former files stay", images: []string{"a/1.js=1 index=1", "a/2.js=2 index=2"}, want: "a/1.js=1 a/2.js=2 index=2"},
		{name: "until the next image", images: []string{"a/b/1=1 index=1", "2=2 index=2", "3=3 index=3"}, want: "2=2 3=3 index=3"},
		{name: "a rollback", images: []string{"1=1 index=1", "2=2 index=2", "1=1 index=1", "3=3"}, want: "1=1 3=3 index=1"},
		{name: "a file becomes a directory", images: []string{"docs=1", "docs/a=2", "docs/a=3"}, want: "docs/a=3"},
		{name: "a directory becomes a file", images: []string{"docs/a/b=1", "docs=2", "docs=3"}, want: "docs=3"},
		{name: "a link becomes a directory", images: []string{"a/x=1 b->a", "a/x=1 b/x=2"}, want: "a/x=1 b/x=2"},
		{name: "a directory becomes a link", images: []string{"a/x=1 b/x=2", "a/x=1 b->a", "a/x=3 b->a"}, want: "a/x=3 b->a"},
		{name: "a name with signs", images: []string{"100%?=1", "100%?=2", "100%?=3"}, want: "100%?=3"},
		{
			name: "mount points in use", images: []string{"conf=1 index=1", "conf=2 index=2 m/env/a=2", "index=3"},
			made: "m/env= media/", pinned: []string{"conf", "m/env", "media"}, want: "conf=1 index=3 m/env= media/",
		},
		{name: "mount points of ended containers", images: []string{"index=1", "index=2"}, made: "m/env= media/", want: "index=2"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			n := newNode(t)
			n.MountPoints = []string{"conf", "m/env", "media"}
			n.Pinned = test.pinned
			n.fillNamed(test.images[0])
			n.put(n.data(), test.made)
			reader := n.run("nginx")

			for _, image := range test.images[1:] {
				n.must(n.update(image))
			}
			n.want(reader.FS(), test.want)
			if _, err := n.provenFiles(); err != nil || n.HasLeftovers() || len(n.spares()) > 0 {
				t.Errorf("the proof: %v; leftovers: %v; spares: %q", err, n.HasLeftovers(), n.spares())
			}
		})
	}
}

func TestANameThatIsNotUTF8(t *testing.T) {
	n := newNode(t)
	n.fillNamed("caf\xe9=1")
	n.must(n.update("caf\xe9=2"))

	if content, err := os.ReadFile(n.data() + "/caf\xe9"); string(content) != "2" {
		t.Errorf("got %q, %v", content, err)
	}
}

func TestAWrittenNamedVolumeStaysForGood(t *testing.T) {
	tests := []struct {
		name  string
		write func(n *node)
	}{
		{name: "a new file", write: func(n *node) { n.put(n.data(), "upload=1") }},
		{name: "an empty file", write: func(n *node) { n.put(n.data(), "installed=") }},
		{name: "an edit of the same size", write: func(n *node) { n.put(n.data(), "db=9") }},
		{name: "a file at a mount point", write: func(n *node) { n.put(n.data(), "env=1") }},
		{name: "a deletion", write: func(n *node) { n.must(os.Remove(n.data() + "/db")) }},
		{name: "a damaged manifest", write: func(n *node) { n.put(n.path(), manifestFile+"={") }},
		{name: "a file that is open for writing", write: func(n *node) {
			file, err := os.OpenFile(n.data()+"/db", os.O_RDWR, 0)
			n.must(err)
			n.Cleanup(func() { file.Close() })
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			n := newNode(t)
			n.MountPoints = []string{"env"}
			n.fillNamed("db=1 index=1")
			test.write(n)
			before := treeOf(n.files())

			if err := n.update("db=2 index=2"); !errors.Is(err, ErrStays) {
				t.Errorf("got %v", err)
			}
			n.want(n.files(), before)
			if n.Origin() != (Origin{}) {
				t.Errorf("it still follows %+v", n.Origin())
			}
		})
	}
}

func TestAnUpdateIsFinishedAfterACrashAtEachStep(t *testing.T) {
	const next = "a/3=3 dir=3 file/x=3 index=3"
	for step, hasCrashed := 0, true; hasCrashed; step++ {
		n := newNode(t)
		n.fillNamed("a/1=1 gone/1=1")
		n.must(n.update("a/2=2 dir/x=2 file=2 index=2"))
		before := treeOf(n.files())

		atStep(step, crash)
		hasCrashed = n.survive(func() { n.must(n.update(next)) })
		n.settle()

		if n.Origin().Image != next {
			n.want(n.files(), before)
			n.must(n.update(next))
		}
		n.want(n.files(), "a/2=2 "+next)
		if _, err := n.provenFiles(); err != nil || n.HasLeftovers() || len(n.spares()) > 0 {
			t.Errorf("step %d: the proof: %v; leftovers: %v; spares: %q", step, err, n.HasLeftovers(), n.spares())
		}
	}
}

func TestAWriteAtEachStepOfAnUpdateStays(t *testing.T) {
	for _, name := range []string{"index", "outdated", "added"} {
		for step, hasWritten := 0, true; hasWritten; step++ {
			n := newNode(t)
			n.fillNamed("index=1 outdated=1")
			n.must(n.update("index=2"))

			// The bytes come only after the update, through a handle that the container has opened in it.
			var file *os.File
			atStep(step, func() { file, _ = os.OpenFile(filepath.Join(n.data(), name), os.O_WRONLY|os.O_CREATE, 0o644) })
			_ = n.update("added=3 index=3")
			afterStep = func() {}

			if hasWritten = file != nil; hasWritten {
				fmt.Fprint(file, "mine")
				file.Close()
				if got := treeOf(n.files()); !strings.Contains(got, name+"=mine") {
					t.Errorf("a write to %s at step %d: got %q", name, step, got)
				}
			}
		}
	}
}

func TestAnUpdateFollowsNoLinkOfAContainer(t *testing.T) {
	for step, hasLinked := 0, true; hasLinked; step++ {
		n := newNode(t)
		n.fillNamed("a/outdated=1")
		n.must(n.update("a/index=2"))
		outside := n.image("index=2 outdated=1").Name()

		hasLinked = false
		atStep(step, func() {
			n.must(os.Rename(n.data()+"/a", n.data()+"/b"))
			n.must(os.Symlink(outside, n.data()+"/a"))
			hasLinked = true
		})
		_ = n.update("a/added=3 a/index=3")
		afterStep = func() {}

		n.want(os.DirFS(outside), "index=2 outdated=1")
	}
}

func TestAFullDiskLeavesTheVolumeWhole(t *testing.T) {
	for _, isNamed := range []bool{true, false} {
		n := newNode(t)
		if err := unix.Mount("tmpfs", n.Store.Dir(), "tmpfs", 0, "size=256k"); err != nil {
			t.Skip("needs a file system of its own:", err)
		}
		t.Cleanup(func() { _ = unix.Unmount(n.Store.Dir(), unix.MNT_DETACH) })
		n.restart()
		_, _, err := n.Store.Create(volumes.Volume{Name: "v"})
		n.must(err)

		fill, follow := n.fillNamed, n.update
		if !isNamed {
			fill = n.fillAnonymous
			follow = func(tree string) error { return n.Replace(Origin{Image: "next"}, n.image(tree), false) }
		}
		fill("index=1")

		if err := follow("index=2 large=" + strings.Repeat("x", 300<<10)); !errors.Is(err, unix.ENOSPC) {
			t.Errorf("got %v", err)
		}
		n.want(n.files(), "index=1")
		n.must(follow("index=3"))
		n.want(n.files(), "index=3")
	}
}

func TestAStartFirstUpdateOfAnAnonymousVolume(t *testing.T) {
	const oldImage, newImage = "db=1 old=1", "db=2 new=2"
	tests := []struct {
		name                 string
		isCache, fails       bool
		oldWrites, newWrites string
		want                 string
		spares               []string
		isWritten            bool
	}{
		{name: "nobody writes", want: newImage},
		{name: "a first upload", oldWrites: "up/a=mine", want: newImage + " up/a=mine", isWritten: true},
		{name: "an upload to each", oldWrites: "up/a=mine", newWrites: "up/b=mine", want: newImage + " up/a=mine up/b=mine", isWritten: true},
		{name: "an edit beside a new file", oldWrites: "db=mine wal=mine", want: newImage, spares: []string{"db=mine old=1 wal=mine"}},
		{name: "a link in the way", oldWrites: "up/a=mine", newWrites: "up->..", want: newImage + " up->..", spares: []string{oldImage + " up/a=mine"}, isWritten: true},
		{name: "a cache", isCache: true, oldWrites: "db=mine", want: newImage},
		{name: "it fails", fails: true, want: oldImage},
		{name: "it fails after an upload to the old task", fails: true, oldWrites: "up=mine", want: oldImage + " up=mine", isWritten: true},
		{name: "it fails after an upload to the new task", fails: true, newWrites: "up=mine", want: oldImage + " up=mine", isWritten: true},
		{name: "it fails with a cache", fails: true, isCache: true, newWrites: "db=mine", want: oldImage, isWritten: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			n := newNode(t)
			n.fillAnonymous(oldImage)
			old := n.run(oldImage)
			n.must(n.Replace(Origin{Image: newImage}, n.image(newImage), test.isCache))
			next := n.run(newImage)
			n.settle()
			n.want(old.FS(), oldImage)
			n.want(next.FS(), newImage)

			n.put(n.Directories()[0], test.oldWrites)
			n.put(n.data(), test.newWrites)
			if test.newWrites != "" {
				n.Writes.MarkWritten(n.data()) // as the event will
			}
			ending, staying := oldImage, newImage
			if test.fails {
				ending, staying = newImage, oldImage
			}
			n.end(ending)

			n.want(n.files(), test.want)
			n.want(n.running[staying].FS(), test.want)
			if !slices.Equal(n.spares(), test.spares) || n.HasLeftovers() || n.Origin().Image != staying {
				t.Errorf("spares: %q; leftovers: %v; origin: %+v", n.spares(), n.HasLeftovers(), n.Origin())
			}
			if n.Writes.Has(n.data()) == test.isWritten {
				t.Errorf("want it to count as written: %v", test.isWritten)
			}
		})
	}
}

func TestACrashDoesNotMakeAnAnonymousVolumeWritten(t *testing.T) {
	for step, hasCrashed := 0, true; hasCrashed; step++ {
		n := newNode(t)
		n.fillAnonymous("index=1")

		atStep(step, crash)
		hasCrashed = n.survive(func() {
			n.must(n.Replace(Origin{Image: "index=2"}, n.image("index=2"), false))
			n.settle()
		})
		n.settle()

		if image := n.Origin().Image; image != "" {
			n.want(n.files(), image)
		}
		n.must(n.Replace(Origin{Image: "index=3"}, n.image("index=3"), false))
		n.settle()
		n.want(n.files(), "index=3")
		if n.HasLeftovers() || len(n.spares()) > 0 {
			t.Errorf("step %d: leftovers: %v; spares: %q", step, n.HasLeftovers(), n.spares())
		}
	}
}
