package destination_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"skein/manager/api/backup/destination"
	"skein/manager/api/backup/destination/s3test"
)

func start(t *testing.T) *s3test.Server {
	s := s3test.Start(t)
	for _, v := range []string{"AWS_SESSION_TOKEN", "AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ENDPOINT_URL_S3", "AWS_PROFILE"} {
		t.Setenv(v, "")
	}
	for _, kv := range s.Env() {
		k, v, _ := strings.Cut(kv, "=")
		t.Setenv(k, v)
	}
	return s
}

func bucket(t *testing.T, url string) destination.Bucket {
	t.Helper()
	b, name, err := destination.ParseBucket(url)
	if err != nil || name != "" {
		t.Fatalf("%s: %q, %v", url, name, err)
	}
	return b
}

// large is more than one part of an upload.
func large() []byte {
	b := make([]byte, 12<<20)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
	return b
}

// TestFolders runs the same things in a directory and below a prefix.
func TestFolders(t *testing.T) {
	start(t)
	for name, f := range map[string]destination.Folder{"directory": destination.Directory(t.TempDir()), "bucket": bucket(t, "s3://"+s3test.Name+"/of a/cluster+1/"), "whole bucket": bucket(t, "s3://"+s3test.Name)} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			want := []string{"a b.backup", "c", "d+é", "e"}
			for _, n := range append(want, "c") { // one of them twice
				if size, err := f.Save(ctx, n, iotest.OneByteReader(strings.NewReader("of "+n))); err != nil || size != int64(len("of "+n)) {
					t.Fatalf("save %s: %d, %v", n, size, err)
				}
			}
			if got, err := destination.Names(ctx, f); err != nil || !slices.Equal(got, want) {
				t.Errorf("names: %q, %v", got, err)
			}
			r, err := f.Open(ctx, "d+é")
			if err != nil {
				t.Fatal(err)
			}
			if b, err := io.ReadAll(r); err != nil || string(b) != "of d+é" || r.Close() != nil {
				t.Errorf("content: %q, %v", b, err)
			}
			if err := f.Remove(ctx, "c"); err != nil {
				t.Error(err)
			}
			for _, end := range []error{errors.New("the disk is gone"), io.ErrUnexpectedEOF} { // the latter is what a cut connection gives
				if _, err := f.Save(ctx, "cut", io.MultiReader(strings.NewReader("begun"), iotest.ErrReader(end))); !errors.Is(err, end) {
					t.Errorf("content that ends with %v: %v", end, err)
				}
			}
			if got, err := destination.Names(ctx, f); err != nil || !slices.Equal(got, []string{"a b.backup", "d+é", "e"}) {
				t.Errorf("names in the end: %q, %v", got, err)
			}
			if _, err := f.Open(ctx, "c"); err == nil || !strings.Contains(err.Error(), f.Path("c")) {
				t.Errorf("open what was removed: %v", err)
			}
		})
	}
}

// TestUpload sends an object of several parts over a service that fails now and then, and for good.
func TestUpload(t *testing.T) {
	s := start(t)
	b, content := bucket(t, "s3://"+s3test.Name+"/x/"), large()
	t.Setenv("AWS_REGION", s3test.Region) // the question for it is asked once
	var asked atomic.Int32
	s.Fail = func(*http.Request) string {
		switch asked.Add(1) % 3 {
		case 0:
			return "SlowDown"
		case 1:
			return "cut"
		}
		return ""
	}
	if n, err := b.Save(t.Context(), "large", bytes.NewReader(content)); err != nil || n != int64(len(content)) || !bytes.Equal(s.Object("x/large"), content) {
		t.Fatalf("uploaded %d, %v", n, err)
	}

	for why, part2 := range map[string]func(cancel func()) string{
		"the service is busy": func(func()) string { return "SlowDown" },
		"context canceled":    func(cancel func()) string { cancel(); return "" },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		s.Fail = func(r *http.Request) string {
			if r.URL.Query().Get("partNumber") == "2" {
				return part2(cancel)
			}
			return ""
		}
		if _, err := b.Save(ctx, "failed", bytes.NewReader(content)); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("want %q: %v", why, err)
		}
		if keys := s.Keys(); len(keys) != 1 || s.Uploads() != 0 {
			t.Errorf("%s: %q and %d uploads are left", why, keys, s.Uploads())
		}
		cancel()
	}
}

// TestDownload goes on after each cut, but not with another object.
func TestDownload(t *testing.T) {
	s := start(t)
	b, content := bucket(t, "s3://"+s3test.Name), large()
	s.Put("large", content)
	s.CutAfter = 2 << 20
	r, err := b.Open(t.Context(), "large")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
		t.Errorf("%d bytes, %v", len(got), err)
	}

	if r, err = b.Open(t.Context(), "large"); err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	s.Put("large", content[1:])
	if n, err := io.Copy(io.Discard, r); err == nil || !strings.Contains(err.Error(), "PreconditionFailed") {
		t.Errorf("from an object that was replaced: %d bytes, %v", n, err)
	}
}

func TestErrors(t *testing.T) {
	s := start(t)
	home := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(home, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	config := write("config", "[profile shop]\nregion = eu-test-1\nendpoint_url = "+s.URL+"\n[profile role]\nrole_arn = x\n")
	keys := write("credentials", "[shop]\naws_access_key_id = "+s3test.KeyID+"\naws_secret_access_key = "+s3test.Secret+"\n")
	for _, c := range []struct {
		name, url string
		env       map[string]string
		want      string // nothing: it works
	}{
		{"profile", "s3://backups/", map[string]string{"AWS_ACCESS_KEY_ID": "", "AWS_PROFILE": "shop", "AWS_ENDPOINT_URL": "", "AWS_CONFIG_FILE": config, "AWS_SHARED_CREDENTIALS_FILE": keys}, ""},
		{"profile without a key", "s3://backups/", map[string]string{"AWS_ACCESS_KEY_ID": "", "AWS_PROFILE": "role", "AWS_CONFIG_FILE": config}, "profile role: it has no key"},
		{"no such profile", "s3://backups/", map[string]string{"AWS_ACCESS_KEY_ID": "", "AWS_PROFILE": "none", "AWS_CONFIG_FILE": config}, "profile none"},
		{"no key", "s3://backups/", map[string]string{"AWS_ACCESS_KEY_ID": ""}, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"},
		{"unknown key", "s3://backups/", map[string]string{"AWS_ACCESS_KEY_ID": "AKIDOTHER"}, "the key AKIDOTHER is not taken"},
		{"wrong secret", "s3://backups/", map[string]string{"AWS_SECRET_ACCESS_KEY": "x"}, "the key AKIDTEST is not taken"},
		{"no bucket", "s3://other/a/", nil, "there is no such bucket"},
		{"text of the service", "s3://other/a/", nil, `says the test\u202e`},
		{"wrong region", "s3://backups/", map[string]string{"AWS_REGION": "us-test-2"}, "set AWS_REGION"},
		{"no endpoint", "s3://backups/", map[string]string{"AWS_ENDPOINT_URL": "127.0.0.1:1"}, "set AWS_ENDPOINT_URL to one such as"},
		{"bad bucket", "s3://No_Bucket/", nil, "s3://No_Bucket/"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for k, v := range c.env {
				t.Setenv(k, v)
			}
			b := bucket(t, c.url)
			_, saved := b.Save(t.Context(), "k", strings.NewReader("x"))
			_, listed := destination.Names(t.Context(), b)
			for _, err := range []error{saved, listed} {
				if c.want == "" && err == nil {
					continue
				}
				if err == nil || c.want == "" || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), c.url) {
					t.Errorf("%v, want %q", err, c.want)
				}
			}
		})
	}
	if _, _, err := destination.ParseBucket("s3:///key"); err == nil {
		t.Error("a URL without a bucket was taken")
	}
}

// TestMeterSeesEachSending has a part refused once, after its body has arrived.
func TestMeterSeesEachSending(t *testing.T) {
	s := start(t)
	var refused atomic.Bool
	s.Fail = func(r *http.Request) string {
		if r.Method != http.MethodPut || refused.Swap(true) {
			return ""
		}
		_, _ = io.Copy(io.Discard, r.Body)
		return "SlowDown"
	}
	sent := &destination.Tail{Limit: 1 << 20}
	b := bucket(t, "s3://"+s3test.Name).Metered(func(body io.Reader) io.Reader { return io.TeeReader(body, sent) })
	if _, err := b.Save(t.Context(), "k", strings.NewReader("the content")); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(sent.String(), "the content"); n != 2 {
		t.Errorf("the meter has seen the content %d times, want 2", n)
	}
}
