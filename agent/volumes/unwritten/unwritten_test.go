package unwritten

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"
)

// node has one directory, which it has filled from an image.
type node struct {
	*Tracker
	t          *testing.T
	state, dir string
	writes     chan struct{}
}

func newNode(t *testing.T, image string) *node {
	n := &node{t: t, state: t.TempDir(), dir: filepath.Join(t.TempDir(), "volume", "data"), writes: make(chan struct{}, 10)}
	n.restart()
	n.Expect(n.dir)
	n.must(os.MkdirAll(n.dir, 0o755))
	n.want(true)
	n.must(n.CopyImage(n.dir, func() error {
		defer n.want(true) // A report may come at any time.
		return n.run("mkdir ../new; cd ../new; " + image + "; rmdir ../data; mv ../new ../data")
	}))
	n.want(true)
	return n
}

func (n *node) restart() {
	if n.Tracker != nil {
		n.Close()
	}
	n.Tracker = Open(n.state, func() { n.writes <- struct{}{} }, slog.New(slog.DiscardHandler))
	n.t.Cleanup(n.Close)
}

func (n *node) run(script string) error {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = n.dir
	return cmd.Run()
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) want(unwritten bool) {
	n.t.Helper()
	if got := n.Has(n.dir); got != unwritten {
		n.t.Fatalf("unwritten: %v, want %v", got, unwritten)
	}
}

// awaitEvents returns when all events so far are handled, by causing a later one in another directory.
func (n *node) awaitEvents() {
	other := n.t.TempDir()
	n.Expect(other)
	n.Has(other)
	n.must(os.Remove(other))
	<-n.writes
}

const image = "mkdir lib; echo one >lib/a; ln -s lib/a link"

func TestWhatIsAWrite(t *testing.T) {
	for script, isWrite := range map[string]bool{
		"cat lib/a; ls -R":                    false,
		"chmod -R g+w .; chown -R $(id -u) .": false,
		"mkdir -p deep/mount; : >secret":      false,
		"mkdir -p deep/mount; : >deep/rows":   true,
		"echo x >secret":                      true,
		"echo two >lib/a":                     true,
		": >lib/new":                          true,
		"mkdir uploads":                       true,
		"rm lib/a":                            true,
		"mv lib/a lib/b":                      true,
		"ln -sf other link":                   true,
		"cp -p lib/a ../was; echo two >lib/a; touch -r ../was lib/a": true,
	} {
		t.Run("watched/"+script, func(t *testing.T) {
			n := newNode(t, image)
			n.AllowMountPoints(n.dir, []string{"deep/mount", "secret", "lib"})
			n.must(n.run(script))
			if isWrite {
				<-n.writes
			} else {
				n.awaitEvents()
			}
			n.want(!isWrite)
		})
		t.Run("daemon away/"+script, func(t *testing.T) {
			n := newNode(t, image)
			n.AllowMountPoints(n.dir, []string{"deep/mount", "secret", "lib"})
			n.Close()
			n.must(n.run(script))
			n.restart()
			n.want(!isWrite)
		})
	}
}

func TestSettledFilesAreComparedByTheirInodes(t *testing.T) {
	n := newNode(t, image)
	inodes := func() (sum string) {
		synctest.Test(t, func(t *testing.T) { // By its clock no file is new.
			s := &scan{maxEntries: maxEntries, skipsBytes: true, watch: func(int, string) error { return nil }}
			if err := s.run(n.dir); err != nil {
				t.Fatal(err)
			}
			sum = s.inodesDigest()
		})
		return sum
	}
	before, again := inodes(), inodes()
	n.must(n.run("echo more >>lib/a"))
	if after := inodes(); before != again || before == after {
		t.Errorf("digests %q and %q, and after a write %q", before, again, after)
	}
}

func TestMarkNeverClears(t *testing.T) {
	n := newNode(t, image)
	n.must(n.run(": >new; rm new"))
	<-n.writes
	n.restart()
	n.want(false)
	n.Expect(n.dir)
	n.want(false)
}

func TestMappedWrite(t *testing.T) {
	n := newNode(t, image)
	file, err := os.OpenFile(filepath.Join(n.dir, "lib/a"), os.O_RDWR, 0)
	n.must(err)
	memory, err := unix.Mmap(int(file.Fd()), 0, 1, unix.PROT_WRITE, unix.MAP_SHARED)
	n.must(err)
	memory[0] = 'x'
	n.Recheck(n.dir)
	<-n.writes
	n.want(false)
	n.must(errors.Join(unix.Munmap(memory), file.Close()))
}

func TestDoubtCountsAsWritten(t *testing.T) {
	for name, cause := range map[string]func(*node){
		"switched for an equal copy": func(n *node) { n.must(n.run("cd ../..; mv volume aside; cp -a aside volume")) },
		"damaged baseline": func(n *node) {
			n.must(os.Truncate(n.fileOf(n.dir), 20))
			n.restart()
		},
		"too many directories": func(n *node) {
			n.restart()
			n.maxWatches = 1
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, image)
			cause(n)
			n.want(false)
		})
	}
}

func TestLaterSeeds(t *testing.T) {
	for meanwhile, unwritten := range map[string]bool{"true": true, ": >rows": false, "echo x >>b": false, "rm b": false} {
		t.Run(meanwhile, func(t *testing.T) {
			n := newNode(t, "true")
			n.must(n.CopySeeds(n.dir, map[string][]byte{"a": []byte("1")}, func() error { return n.run("printf 1 >a") }))
			n.want(true)
			n.must(n.CopySeeds(n.dir, map[string][]byte{"b": []byte("2")}, func() error { return n.run("rm a; printf 2 >b; " + meanwhile) }))
			n.want(unwritten)
			n.restart()
			n.want(unwritten)
		})
	}
}
