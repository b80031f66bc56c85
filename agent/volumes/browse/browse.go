// Package browse serves the files of this node's volumes for reading. Containers write those, so it follows no link out of a volume and opens
// nothing but directories and regular files.
//
//	GET /skein/volumes/{name}/files?path=DIR  → Listing
//	GET /skein/volumes/{name}/file?path=FILE  → its content
package browse

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"skein/agent/access"
	"skein/agent/dockerapi"
	"skein/runtime/errkind"
)

const maxEntries = 10_000

// Listing is a directory, sorted by name.
type Listing struct {
	Entries []Entry
	More    bool `json:",omitempty"` // it has more than the 10,000 that are listed
}

// Entry is a file of any type.
type Entry struct {
	Name     string
	Mode     string // as fs.FileMode prints it: d is a directory, - a regular file, L a link
	Size     int64  // bytes
	Modified time.Time
	Target   string `json:",omitempty"` // of a link
}

// Handler answers its two routes, and leaves all others to next.
func Handler(next http.Handler, openVolume func(name string) (*os.Root, error)) http.Handler {
	routes := map[string]func(http.ResponseWriter, *os.Root, string) error{"/files": list, "/file": send}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var route access.Route
		if r.Method == http.MethodGet && routes["/"+path.Base(r.URL.Path)] != nil {
			route = access.RouteOf(r)
		}
		if route.Kind != "skein/volumes" || routes[route.Verb] == nil {
			next.ServeHTTP(w, r)
			return
		}
		root, err := openVolume(route.Ref)
		if err != nil {
			dockerapi.WriteError(w, err)
			return
		}
		defer root.Close()
		name := path.Clean("/" + r.URL.Query().Get("path"))
		if err := routes[route.Verb](w, root, path.Join(".", name)); errors.Is(err, fs.ErrNotExist) {
			dockerapi.WriteError(w, errkind.NotFound("volume %s has no file %.200q", route.Ref, name))
		} else if err != nil {
			dockerapi.WriteError(w, errkind.Invalid("read %.200q of volume %s: %v", name, route.Ref, err))
		}
	})
}

func list(w http.ResponseWriter, root *os.Root, name string) error {
	dir, err := root.OpenFile(name, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(maxEntries + 1)
	if err != nil && err != io.EOF {
		return err
	}
	slices.Sort(names)
	listing := Listing{Entries: []Entry{}, More: len(names) > maxEntries}
	for _, entry := range names[:min(len(names), maxEntries)] {
		info, err := root.Lstat(path.Join(name, entry))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		e := Entry{Name: entry, Mode: (info.Mode() & (fs.ModeType | fs.ModePerm)).String(), Size: info.Size()}
		if t := info.ModTime().UTC(); t.Year() >= 0 && t.Year() <= 9999 { // JSON has no others
			e.Modified = t
		}
		if info.Mode()&fs.ModeSymlink != 0 {
			e.Target, _ = root.Readlink(path.Join(name, entry)) // it may be gone
		}
		listing.Entries = append(listing.Entries, e)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(listing) // fails when the client is gone
	return nil
}

func send(w http.ResponseWriter, root *os.Root, name string) error {
	// Opening a device acts on the host, and opening a pipe waits: look at a handle first, then open that very file.
	handle, err := root.OpenFile(name, unix.O_PATH, 0)
	if err != nil {
		return err
	}
	defer handle.Close()
	info, err := handle.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("it is no regular file")
	}
	f, err := os.Open(fmt.Sprint("/proc/self/fd/", handle.Fd()))
	if err != nil {
		return err
	}
	defer f.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", fmt.Sprint(info.Size()))
	_, _ = io.CopyN(w, f, info.Size()) // the client sees a failure by the length
	return nil
}
