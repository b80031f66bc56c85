package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"strings"
)

// imageArchive is an archive as "docker save" writes it. For each number of layers it has an image bb:NUMBER, for 1 bb:latest: busybox with a
// link for each applet, and above it layers that each have a file /layers/N, the last one wins /top, and /data, a volume, has one of each.
func imageArchive(c config, layerCounts ...int) ([]byte, error) {
	base, err := busyboxLayer(c)
	if err != nil {
		return nil, err
	}
	var out archive
	var names, diffIDs []string
	var manifest []map[string]any
	for _, count := range layerCounts {
		for n := len(names); n < count; n++ {
			layer := base
			if n > 0 {
				layer = smallLayer(n)
			}
			names, diffIDs = append(names, fmt.Sprintf("%d/layer.tar", n)), append(diffIDs, fmt.Sprintf("sha256:%x", sha256.Sum256(layer)))
			out.file(names[n], layer)
		}
		tag, config := "bb:latest", map[string]any{"Env": []string{"PATH=/bin"}, "Cmd": []string{"sh"}}
		if count > 1 {
			tag, config["Volumes"] = fmt.Sprintf("bb:%d", count), map[string]any{"/data": struct{}{}}
		}
		b, err := json.Marshal(map[string]any{"architecture": c.arch, "os": "linux", "config": config, "rootfs": map[string]any{"type": "layers", "diff_ids": diffIDs[:count]}})
		if err != nil {
			return nil, err
		}
		name := fmt.Sprintf("%x.json", sha256.Sum256(b))
		out.file(name, b)
		manifest = append(manifest, map[string]any{"Config": name, "RepoTags": []string{tag}, "Layers": names[:count]})
	}
	b, err := json.Marshal(manifest)
	if err != nil {
		return nil, err
	}
	out.file("manifest.json", b)
	return out.bytes()
}

func busyboxLayer(c config) ([]byte, error) {
	bin, err := os.ReadFile(c.guestBusybox())
	if err != nil {
		return nil, err
	}
	list, err := exec.Command(c.busybox, "--list").Output()
	if err != nil {
		return nil, fmt.Errorf("list busybox applets: %w", err)
	}
	var a archive
	a.dirs("bin/", "etc/", "root/", "tmp/")
	a.add(tar.Header{Name: "bin/busybox", Mode: 0o755}, bin)
	a.file("etc/passwd", []byte("root:x:0:0::/root:/bin/sh\n"))
	for _, applet := range strings.Fields(string(list)) {
		if applet != "busybox" {
			a.add(tar.Header{Name: "bin/" + path.Base(applet), Typeflag: tar.TypeSymlink, Linkname: "busybox", Mode: 0o777}, nil)
		}
	}
	return a.bytes()
}

func smallLayer(n int) []byte {
	var a archive
	a.dirs("layers/", "data/")
	number := []byte(fmt.Sprintln(n))
	a.file(fmt.Sprint("layers/", n), number)
	a.file(fmt.Sprint("data/", n), number)
	a.file("top", number)
	b, err := a.bytes()
	if err != nil {
		panic(err) // nothing of it comes from outside
	}
	return b
}

// archive writes a tar archive into memory; bytes returns the first error.
type archive struct {
	buf bytes.Buffer
	w   *tar.Writer
	err error
}

func (a *archive) add(h tar.Header, data []byte) {
	if a.w == nil {
		a.w = tar.NewWriter(&a.buf)
	}
	h.Size = int64(len(data))
	if a.err == nil {
		a.err = a.w.WriteHeader(&h)
	}
	if a.err == nil {
		_, a.err = a.w.Write(data)
	}
}

func (a *archive) file(name string, data []byte) { a.add(tar.Header{Name: name, Mode: 0o644}, data) }

func (a *archive) dirs(names ...string) {
	for _, n := range names {
		a.add(tar.Header{Name: n, Typeflag: tar.TypeDir, Mode: 0o755}, nil)
	}
}

func (a *archive) bytes() ([]byte, error) {
	if a.err == nil {
		a.err = a.w.Close()
	}
	return a.buf.Bytes(), a.err
}
