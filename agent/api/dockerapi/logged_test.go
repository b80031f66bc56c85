package dockerapi_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"skein/agent/api/dockerapi"
	"skein/agent/api/dockerapi/dockerapitest"
	"skein/runtime/errkind"
)

// Only the daemon's own failures are errors in its log.
func TestLevelsOfFailures(t *testing.T) {
	n, c := dockerapitest.NewNode(), dockerapitest.NewCluster()
	var log bytes.Buffer
	h := dockerapi.New(dockerapi.Config{Containers: n, Images: n, Networks: n, System: n, Swarm: c, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for _, w := range []struct {
		err   error
		level string
	}{
		{errkind.Unavailable("the cluster has no leader"), "level=WARN"},
		{errors.New("disk on fire"), "level=ERROR"},
		{errkind.Invalid("no"), ""},
	} {
		log.Reset()
		c.NetworksErr = w.err
		do(h, "GET", "/networks", "")
		if got := log.String(); (w.level == "") != (got == "") || !strings.Contains(got, w.level) {
			t.Errorf("%v is logged as %q, want %q", w.err, got, w.level)
		}
	}
}
