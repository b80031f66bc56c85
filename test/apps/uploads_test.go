package apps

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"skein/test/lib/lab"
	"skein/test/lib/overload"
	"skein/test/lib/skip"
	"skein/test/lib/small"
)

const (
	photoBytes = 4_000_000
	photosEach = 20
)

// TestUploadsBesideADatabase has visitors send photos over HTTP/2, faster than the app takes them, to a small node that is mostly full.
func TestUploadsBesideADatabase(t *testing.T) {
	lab.NeedRoot(t)
	packages := os.Getenv("SKEIN_APPS_PACKAGES")
	if packages == "" {
		skip.NeedsSetup(t, "needs SKEIN_APPS_PACKAGES")
	}

	tests := []struct {
		name        string
		databaseMiB int64
		visitors    int
		allFit      bool
	}{
		{"uploads that fit all succeed", 500, 10, true},
		{"a crowd is refused in part", 650, 40, false},
	}
	for i, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			l := lab.NewOnDisks(t, fmt.Sprint("photo", i), 1, 0, small.DiskMiB)
			site := deployPhotoSite(t, l, packages)
			restartAsSmallMachine(t, l)
			startDatabase(l, test.databaseMiB)

			// The second burst meets the heap that the first has left.
			for range 2 {
				before := freeBytes(t, l)
				least := before
				photos, forms := uploadBesideForms(t, site, test.visitors, func() { least = min(least, freeBytes(t, l)) })
				t.Logf("photos: %s; forms: %s; free disk: %d MiB before, at least %d MiB", photos, forms, before>>20, least>>20)

				if least < before/2 {
					t.Error("the uploads have taken more than half of the free disk")
				}

				served := photos.Count(overload.Visit.IsServed)
				shed := photos.Count(overload.Visit.IsShed)
				if served == 0 || served+shed != len(photos) || (shed == 0) != test.allFit {
					t.Errorf("photos got %s, %d of them with Retry-After", photos, shed)
				}
				if !forms.AreAllServed() {
					t.Errorf("forms got %s, want only 200", forms)
				}
			}

			for _, service := range []string{"db", site.Name + "_app"} {
				tasks := l.Must(0, "service", "ps", "--format", "{{.CurrentState}} {{.Error}}", service)
				if !strings.HasPrefix(tasks, "Running") || strings.Contains(tasks, "\n") {
					t.Errorf("want only the first task of %s, running:\n%s", service, tasks)
				}
			}
		})
	}
}

func deployPhotoSite(t *testing.T, l *lab.Lab, packages string) overload.Site {
	api, err := l.Nodes[0].Client()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { api.Close() })

	cluster := &overload.Cluster{Binary: l.Binary, API: api, Dir: t.TempDir()}
	if err := cluster.BuildImage(t.Context(), overload.Gunicorn, packages); err != nil {
		t.Fatal(err)
	}

	site := overload.Site{
		Cluster:  cluster,
		Name:     "album",
		Entries:  []string{l.Nodes[0].Address + ":80"},
		Server:   overload.Gunicorn,
		Replicas: 1,
		Workers:  2,
	}
	if _, err := site.Deploy(t.Context()); err != nil {
		t.Fatal(err)
	}
	return site
}

// restartAsSmallMachine caps the node's memory. The daemon reads the total only when it starts.
func restartAsSmallMachine(t *testing.T, l *lab.Lab) {
	l.CapMemory(small.MemoryMiB)

	node := l.Nodes[0]
	if err := syscall.Kill(node.PID, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	l.Eventually(lab.Patience, "the daemon starts again", func() (bool, string) {
		err := l.Start(t.Context(), node) // It fails while the former one runs.
		return err == nil, fmt.Sprint(err)
	})
	l.Eventually(lab.Patience, "the node is ready", func() (bool, string) {
		status, stderr, _ := l.Skein(0, "node", "ls", "--format", "{{.Status}}")
		return strings.TrimSpace(status) == "Ready", status + stderr
	})
}

// startDatabase starts a service with a volume that only holds memory, and waits until it has all of it.
func startDatabase(l *lab.Lab, mebibytes int64) {
	program := fmt.Sprintf("import signal; cache = b'x' * (%d << 20); open('/data/ready', 'w'); signal.pause()", mebibytes)
	l.Must(0, "service", "create", "--detach", "--no-resolve-image", "--name", "db", "--mount", "source=data,target=/data",
		"overload-gunicorn", "/usr/bin/python3", "-c", program)

	l.Eventually(lab.Patience, "the database has its memory", func() (bool, string) {
		_, stderr, code := l.Skein(0, "exec", "db", "--", "/usr/bin/python3", "-c", "open('/data/ready')")
		return code == 0, stderr
	})
}

func freeBytes(t *testing.T, l *lab.Lab) int64 {
	var disk syscall.Statfs_t
	if err := syscall.Statfs(l.Nodes[0].StateDir, &disk); err != nil {
		t.Fatal(err)
	}
	return int64(disk.Bavail) * disk.Bsize
}

// uploadBesideForms has each visitor send all photos at once. Another one sends small forms until they are done.
func uploadBesideForms(t *testing.T, site overload.Site, visitors int, afterForm func()) (photos, forms overload.Visits) {
	photo := make([]byte, photoBytes)
	byVisitor := make([]overload.Visits, visitors)
	var uploading sync.WaitGroup
	for i := range byVisitor {
		uploading.Go(func() { byVisitor[i] = site.UploadAtOnce(t.Context(), photo, photosEach) })
	}

	done := make(chan struct{})
	go func() {
		uploading.Wait()
		close(done)
	}()

	for {
		forms = append(forms, site.UploadAtOnce(t.Context(), []byte("user=ann"), 1)...)
		afterForm()
		select {
		case <-done:
			return slices.Concat(byVisitor...), forms
		default:
		}
	}
}
