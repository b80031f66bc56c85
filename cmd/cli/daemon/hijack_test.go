package daemon_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon/daemontest"
	builder "skein/runtime/build/client"
	"skein/runtime/errkind"
)

func TestARefusedBuildHasTheDaemonsText(t *testing.T) {
	const text = "ann may not build: ask an admin"
	c := daemontest.Client(t, func(*http.Request) (any, error) { return nil, errkind.Denied(text) })
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	o := builder.Options{Context: t.TempDir(), Dockerfile: "-", Stdin: strings.NewReader("FROM scratch")}
	_, err := builder.Build(t.Context(), c.Hijacker(cmd), o, io.Discard, "quiet")
	if err == nil || err.Error() != "Error response from daemon: "+text {
		t.Errorf("got %v, want %q", err, text)
	}
}
