package build_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	bolt "go.etcd.io/bbolt"

	"skein/runtime/build"
	"skein/runtime/build/client"
	"skein/runtime/image"
	"skein/runtime/image/registry"
)

const threeSteps = "FROM base\nRUN echo first\nCOPY a /\nRUN echo second; cat /a"

// ran counts the steps that f ran.
func (n *node) ran(f func()) int {
	before := n.runner.count()
	f()
	return n.runner.count() - before
}

func TestCache(t *testing.T) {
	n := withBase(t)
	for _, tc := range []struct {
		name, a string
		o       client.Options
		want    int
	}{
		{name: "new", a: "1", want: 2}, {name: "unchanged", a: "1", want: 0}, {name: "one file changed", a: "2", want: 1}, {name: "no cache", a: "2", o: client.Options{NoCache: true}, want: 2},
	} {
		if got := n.ran(func() { n.must(t, files{"Dockerfile": threeSteps, "a": tc.a}, tc.o) }); got != tc.want {
			t.Errorf("%s: %d steps ran, want %d", tc.name, got, tc.want)
		}
	}
	const keeps = "FROM base\nARG N\nRUN --mount=type=cache,target=/c,sharing=locked echo $N >>/c/f; echo $(cat /c/f)"
	n.must(t, files{"Dockerfile": keeps}, client.Options{Args: files{"N": "1"}})
	if said, _ := n.must(t, files{"Dockerfile": keeps}, client.Options{Args: files{"N": "2"}}); !strings.Contains(said, " 1 2\n") {
		t.Errorf("the cache mount was not kept:\n%s", said)
	}
}

// TestEqualBuilds: the same input makes the same image on another node, also when the client asks for an attestation by default as buildx does.
func TestEqualBuilds(t *testing.T) {
	n := withBase(t)
	o := client.Options{Tags: []string{"same"}, Attestations: files{"provenance": "mode=min,inline-only=true"}, Args: files{"SOURCE_DATE_EPOCH": "1"}}
	n.must(t, files{"Dockerfile": "FROM base\nCOPY a /", "a": ""}, o)
	first := n.image(t, "same").Target
	n.must(t, files{"Dockerfile": "FROM base\nCOPY a /", "a": ""}, o)
	if again := n.image(t, "same").Target; again.Digest != first.Digest || again.MediaType != ocispec.MediaTypeImageManifest {
		t.Errorf("%v, then %v", first, again)
	}
}

// TestRestart: the build cache outlives the process, and does not trust an image store that lost its layers.
func TestRestart(t *testing.T) {
	dir := t.TempDir()
	build := func(a string, lose bool) (steps int) {
		n := newNode(t, dir)
		defer n.close(t)
		if lose {
			parts, err := image.PartsOf(n.images)
			if err != nil {
				t.Fatal(err)
			}
			ctx := parts.Context(t.Context())
			list, err := parts.Leases.List(ctx)
			if err != nil || len(list) == 0 {
				t.Fatalf("%d leases, %v", len(list), err)
			}
			for _, l := range list { // as a version does that knows no builds
				if err := parts.Leases.Delete(ctx, l); err != nil {
					t.Fatal(err)
				}
			}
			if err := parts.Collect(ctx); err != nil {
				t.Fatal(err)
			}
		}
		return n.ran(func() {
			if a == "" {
				n.makeBase(t)
			} else {
				n.must(t, files{"Dockerfile": threeSteps, "a": a}, client.Options{})
			}
		})
	}
	for i, tc := range []struct {
		a    string
		lose bool
		want int
	}{{"", false, 1}, {"1", false, 2}, {"1", false, 0}, {"2", false, 1}, {"3", true, 2}, {"4", false, 1}} {
		if got := build(tc.a, tc.lose); got != tc.want {
			t.Errorf("start %d: %d steps ran, want %d", i, got, tc.want)
		}
	}
}

// TestDamagedCache: no damaged file of the cache keeps a node from building.
func TestDamagedCache(t *testing.T) {
	dir := t.TempDir()
	n := newNode(t, dir)
	n.makeBase(t)
	for _, name := range []string{"records.db", "links.db", "history.db"} {
		n.must(t, files{"Dockerfile": threeSteps, "a": "1"}, client.Options{})
		n.close(t)
		if err := os.WriteFile(filepath.Join(dir, "build", name), make([]byte, 1<<16), 0o600); err != nil {
			t.Fatal(err)
		}
		n = newNode(t, dir)
	}
	defer n.close(t)
	df := files{"Dockerfile": threeSteps, "a": "2"}
	n.must(t, df, client.Options{})
	if got := n.ran(func() { n.must(t, df, client.Options{}) }); got != 0 {
		t.Errorf("unchanged, %d steps ran", got)
	}
}

// TestIdle: an idle builder closes, leaves nothing running, and goes on with its whole cache.
func TestIdle(t *testing.T) {
	dir := t.TempDir()
	n := newNodeWith(t, dir, build.Config{IdleAfter: time.Millisecond})
	defer n.close(t)
	n.makeBase(t)
	folder := t.TempDir() // BuildKit keeps its copy of a folder, with checksums, for the next build
	for i, want := range []int{2, 0, 1, 0} {
		write(t, folder, files{"Dockerfile": threeSteps, "a": strings.Repeat("a", 1+i/2)})
		if got := n.ran(func() { n.must(t, nil, client.Options{Context: folder}) }); got != want {
			t.Errorf("build %d ran %d steps, want %d", i, got, want)
		}
		db, err := bolt.Open(filepath.Join(dir, "build/records.db"), 0o600, &bolt.Options{Timeout: time.Minute}) // its lock is free when the builder has closed it
		if err != nil {
			t.Fatalf("the idle builder stays open: %v", err)
		}
		db.Close()
	}
	if left, err := filepath.Glob(filepath.Join(os.TempDir(), "buildkit*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %q, %v", left, err)
	}
}

func newRegistry(t *testing.T) string {
	t.Helper()
	r, err := registry.New(registry.Config{})
	if err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewServer(r)
	t.Cleanup(srv.Close)
	return strings.TrimPrefix(srv.URL, "http://")
}

// TestCacheElsewhere: another node takes the results instead of running the steps.
func TestCacheElsewhere(t *testing.T) {
	one, two, host, dir := withBase(t), newNode(t, t.TempDir()), newRegistry(t), t.TempDir()
	defer two.close(t)
	one.must(t, files{"Dockerfile": "FROM base"}, client.Options{Tags: []string{host + "/base"}, Push: true})
	df := files{"Dockerfile": strings.Replace(threeSteps, "base", host+"/base", 1), "a": "1"}
	for name, tc := range map[string]struct{ to, from client.Options }{
		"registry": {client.Options{CacheTo: []string{"type=registry,mode=max,ref=" + host + "/cache"}}, client.Options{CacheFrom: []string{host + "/cache"}}},
		"inline":   {client.Options{CacheTo: []string{"type=inline"}, Push: true, Tags: []string{host + "/app"}}, client.Options{CacheFrom: []string{host + "/app"}}},
		"local":    {client.Options{CacheTo: []string{"type=local,mode=max,dest=" + dir}}, client.Options{CacheFrom: []string{"type=local,src=" + dir}}},
	} {
		t.Run(name, func(t *testing.T) {
			one.must(t, df, tc.to)
			if got := two.ran(func() { two.must(t, df, tc.from) }); got != 0 {
				t.Errorf("%d steps ran", got)
			}
			if _, err := two.Prune(t.Context(), build.PruneOptions{All: true}); err != nil {
				t.Fatal(err)
			}
			if got := two.ran(func() { two.must(t, df, client.Options{}) }); got != 2 {
				t.Errorf("after a prune %d steps ran, want 2", got)
			}
			if _, err := two.Prune(t.Context(), build.PruneOptions{All: true}); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestPrune(t *testing.T) {
	n := newNode(t, t.TempDir())
	defer n.close(t)
	if list, err := n.Usage(t.Context()); err != nil || len(list) != 0 {
		t.Errorf("before the first build: %v, %v", list, err)
	}
	n.makeBase(t)
	n.must(t, files{"Dockerfile": "FROM base\nRUN yes | head -c 3000000 >/big"}, client.Options{Outputs: []string{"type=cacheonly"}})
	used := func() (size int64, count int) {
		list, err := n.Usage(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range list {
			size += r.Size
		}
		return size, len(list)
	}
	if size, count := used(); size < 3_000_000 || count < 3 {
		t.Errorf("%d bytes in %d records", size, count)
	}
	if rep, err := n.Prune(t.Context(), build.PruneOptions{All: true, Filters: map[string][]string{"until": {"1h"}}}); err != nil || len(rep.CachesDeleted) > 0 {
		t.Errorf("what was used within the hour: %+v, %v", rep, err)
	}
	rep, err := n.Prune(t.Context(), build.PruneOptions{All: true})
	if err != nil || rep.SpaceReclaimed < 3_000_000 {
		t.Errorf("%+v, %v", rep, err)
	}
	if size, count := used(); count != 0 {
		t.Errorf("%d bytes in %d records are left", size, count)
	}
	n.must(t, files{"Dockerfile": "FROM base\nRUN true"}, client.Options{}) // the image is whole
	for _, bad := range []map[string][]string{{"until": {"yesterday"}}, {"type": {"a", "b"}}, {"until": {"1h"}, "unused-for": {"1h"}}} {
		if _, err := n.Prune(t.Context(), build.PruneOptions{Filters: bad}); err == nil {
			t.Errorf("filters %v were accepted", bad)
		}
	}
}

// TestCacheLimit: what is over the limit goes without anybody's doing, a moment after the start and a minute after a build at most.
func TestCacheLimit(t *testing.T) {
	const limit = 4 << 20
	dir := t.TempDir()
	n := newNode(t, dir)
	n.makeBase(t)
	for i := range 3 {
		n.must(t, files{"Dockerfile": "FROM base\nRUN yes | head -c 3000000 >/big" + strconv.Itoa(i)}, client.Options{Outputs: []string{"type=cacheonly"}})
	}
	n.close(t)
	if found := countBigFiles(dir); found != 3 {
		t.Fatalf("the cache has %d of the 3 files that were built", found)
	}
	n = newNodeWith(t, dir, build.Config{MaxCacheBytes: limit})
	defer n.close(t)
	if _, err := n.Usage(t.Context()); err != nil { // opens the cache
		t.Fatal(err)
	}
	// BuildKit cleans up once after that, and stops short if the cache is listed meanwhile. So wait for it on the disk.
	deadline := time.Now().Add(30 * time.Second)
	for countBigFiles(dir) > 1 && time.Now().Before(deadline) {
		time.Sleep(50 * time.Millisecond)
	}
	for ; ; time.Sleep(50 * time.Millisecond) {
		list, err := n.Usage(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var size int64
		for _, r := range list {
			size += r.Size
		}
		if size <= limit {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d bytes in %d records stay", size, len(list))
		}
	}
}

// countBigFiles counts what the builds of TestCacheLimit have left. Folders may vanish during the walk, so it ignores errors.
func countBigFiles(dir string) (count int) {
	_ = filepath.WalkDir(dir, func(path string, _ os.DirEntry, _ error) error {
		if strings.HasPrefix(filepath.Base(path), "big") {
			count++
		}
		return nil
	})
	return count
}

// TestAttestations: they are attached when somebody asks, and the image runs all the same.
func TestAttestations(t *testing.T) {
	n := withBase(t)
	n.must(t, files{"Dockerfile": "FROM base\nCOPY <<'E' /scan\necho '{\"_type\":\"https://in-toto.io/Statement/v0.1\",\"predicateType\":\"https://spdx.dev/Document\",\"predicate\":{\"name\":\"found\"}}' >$BUILDKIT_SCAN_DESTINATION/sbom.json\nE\nENTRYPOINT [\"sh\", \"/scan\"]"},
		client.Options{Tags: []string{"scanner"}})
	n.must(t, files{"Dockerfile": "FROM base\nCOPY a /", "a": ""}, client.Options{Tags: []string{"app"}, Attestations: files{"provenance": "mode=max", "sbom": "generator=scanner"}})
	img := n.image(t, "app")
	parts, err := image.PartsOf(n.images)
	if err != nil {
		t.Fatal(err)
	}
	ctx := parts.Context(t.Context())
	var idx ocispec.Index
	if b, err := content.ReadBlob(ctx, parts.Content, img.Target); err != nil || json.Unmarshal(b, &idx) != nil || len(idx.Manifests) != 2 {
		t.Fatalf("%s, %v", b, err)
	}
	var m ocispec.Manifest
	if b, err := content.ReadBlob(ctx, parts.Content, idx.Manifests[1]); err != nil || json.Unmarshal(b, &m) != nil {
		t.Fatal(err)
	}
	var types []string
	for _, l := range m.Layers {
		types = append(types, l.Annotations["in-toto.io/predicate-type"])
	}
	if got := strings.Join(types, " "); !strings.Contains(got, "spdx.dev") || !strings.Contains(got, "slsa.dev/provenance") {
		t.Errorf("attestations: %s", got)
	}
	if said, _ := n.must(t, files{"Dockerfile": "FROM app\nRUN ls /a"}, client.Options{}); !strings.Contains(said, " /a\n") {
		t.Error(said)
	}
}

// TestPush: a build pushes with its client's credentials, and pulls base images with them.
func TestPush(t *testing.T) {
	one, two, host := withBase(t), withBase(t), newRegistry(t)
	one.must(t, files{"Dockerfile": "FROM base\nRUN echo pushed >/f"}, client.Options{Tags: []string{host + "/team/app:1"}, Push: true})
	said, _ := two.must(t, files{"Dockerfile": "FROM " + host + "/team/app:1\nRUN cat /f"}, client.Options{Pull: true})
	if !strings.Contains(said, "pushed\n") {
		t.Error(said)
	}
	for _, o := range []client.Options{{Push: true}, {Outputs: []string{"type=image,push=1"}}} { // the client refuses the first, the node the second
		if _, _, err := one.build(t, files{"Dockerfile": "FROM base"}, o); err == nil || !strings.Contains(err.Error(), "--tag") {
			t.Errorf("push without a name: %v", err)
		}
	}
}

// TestNewerBase: a base image that the node has is taken, unless the registry is to be asked.
func TestNewerBase(t *testing.T) {
	one, two, host := withBase(t), withBase(t), newRegistry(t)
	push := func(text string) {
		t.Helper()
		one.must(t, files{"Dockerfile": "FROM base\nRUN echo " + text + " >/f"}, client.Options{Tags: []string{host + "/app"}, Push: true})
	}
	push("first")
	two.must(t, files{"Dockerfile": "FROM " + host + "/app"}, client.Options{Tags: []string{host + "/app"}})
	push("second")
	for pull, want := range map[bool]string{false: "first", true: "second"} {
		if said, _ := two.must(t, files{"Dockerfile": "FROM " + host + "/app\nRUN echo it is $(cat /f)"}, client.Options{Pull: pull}); !strings.Contains(said, "it is "+want) {
			t.Errorf("pull %v:\n%s", pull, said)
		}
	}
}

// TestCredentials: a registry that wants a login gets the client's, by both ways, and nobody else's.
func TestCredentials(t *testing.T) {
	n := withBase(t)
	r, err := registry.New(registry.Config{})
	if err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if user, secret, _ := req.BasicAuth(); user != "me" || secret != "right" {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		r.ServeHTTP(w, req)
	}))
	defer srv.Close()
	host := strings.TrimPrefix(srv.URL, "http://")
	login := func(secret string) client.Lookup {
		return func(h string) (string, string, error) {
			if h != host {
				return "", "", nil
			}
			return "me", secret, nil
		}
	}
	df := files{"Dockerfile": "FROM base\nRUN echo private >/f"}
	o := client.Options{Tags: []string{host + "/app"}, Push: true, Credentials: login("right")}
	n.must(t, df, o)
	o.Credentials = login("wrong")
	if _, _, err := n.build(t, files{"Dockerfile": "FROM base\nRUN echo other >/f"}, o); err == nil || !strings.Contains(err.Error(), "push "+host+"/app:latest: registry "+host+" refuses access: 401 Unauthorized: log in with `docker login "+host) {
		t.Errorf("push with a wrong password: %v", err)
	}
	for secret, ok := range map[string]bool{"right": true, "wrong": false} {
		two := newNode(t, t.TempDir())
		req := build.Request{Context: archive(t, files{"Dockerfile": "FROM " + host + "/app\nCOPY --from=" + host + "/app /f /g"}), Credentials: map[string]build.Credential{host: {Username: "me", Secret: secret}}}
		_, err := two.Build(t.Context(), req, build.Progress{Text: io.Discard})
		if (err == nil) != ok || err != nil && !strings.Contains(err.Error(), "registry "+host+" refuses access: 401 Unauthorized: log in with `docker login "+host) {
			t.Errorf("FROM with the password %s: %v", secret, err)
		}
		two.close(t)
	}
}

// TestCancel: a cancelled build ends the processes of its steps.
func TestCancel(t *testing.T) {
	n := withBase(t)
	ctx, cancel := context.WithCancel(t.Context())
	dir := filepath.Dir(writeFile(t, ""))
	go func() {
		for n.runner.count() < 2 && t.Context().Err() == nil {
			time.Sleep(time.Millisecond)
		}
		cancel()
	}()
	var said strings.Builder
	start := time.Now()
	_, err := client.Build(ctx, n, client.Options{Context: "-", Stdin: strings.NewReader("FROM base\nRUN sleep 50 & sleep 60"), Contexts: files{"x": dir}}, &said, "plain")
	if !errors.Is(err, context.Canceled) {
		t.Errorf("%v\n%s", err, &said)
	}
	n.runner.wait()
	if took := time.Since(start); took > 30*time.Second {
		t.Errorf("the step's processes lived for %s", took)
	}
}
