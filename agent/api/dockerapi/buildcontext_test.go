package dockerapi

import (
	"archive/tar"
	"bytes"
	"io"
	"testing"
	"time"
)

func TestContextOfPythonIsSeenAsTar(t *testing.T) {
	var sent bytes.Buffer
	if err := tar.NewWriter(&sent).WriteHeader(&tar.Header{Name: "Dockerfile", Format: tar.FormatPAX, ModTime: time.Unix(1, 5)}); err != nil {
		t.Fatal(err)
	}
	got, _ := io.ReadAll(withPlainHeader(bytes.NewReader(sent.Bytes())))
	if _, err := tar.NewReader(bytes.NewReader(got[:1024])).Next(); err != nil || !bytes.HasSuffix(got, sent.Bytes()) {
		t.Errorf("%d bytes of %d; first entry: %v", len(got), sent.Len(), err)
	}
	dockerfile := bytes.Repeat([]byte("x"), 600)
	if got, _ := io.ReadAll(withPlainHeader(bytes.NewReader(dockerfile))); !bytes.Equal(got, dockerfile) {
		t.Errorf("a text became %q", got)
	}
}
