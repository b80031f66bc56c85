// This file has a process of its own read a visitor's Compose file. A few lines of aliases, variables or ranges of ports can cost the
// loader gigabytes, and it cannot be stopped: that must not happen in a manager.

package ui

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"skein/runtime/errkind"
)

const (
	readerVerb   = "page-reader"
	maxReaders   = 2
	readerTime   = 2 * time.Minute // it asks registries
	readerMemory = 256 << 20
	maxComposed  = 4 << 20 // more than managers take
)

// readerInput is the standard input of that process.
type readerInput struct {
	Socket, Session string
	File            typedFile
}

func (t *team) compose(w http.ResponseWriter, r *http.Request, v visit) error {
	in := readerInput{Socket: t.socket, Session: v.session}
	if err := readJSON(w, r, &in.File); err != nil {
		return err
	}
	if !v.user.MayDeploy(in.File.Stack) { // the API would refuse too, but only after the work
		return errkind.Denied("user %s may not deploy stack %.100s: that needs the role deploy:%.100[2]s", v.user.Name, in.File.Stack)
	}
	ctx, cancel := context.WithTimeout(r.Context(), readerTime)
	defer cancel()
	select {
	case t.readers <- struct{}{}:
		defer func() { <-t.readers }()
	case <-ctx.Done():
		return errkind.Unavailable("the manager is busy with other files: try again")
	}
	input, _ := json.Marshal(in) // plain data
	var failure strings.Builder
	cmd := exec.CommandContext(ctx, "/proc/self/exe", readerVerb)
	cmd.Dir, cmd.Env, cmd.Stdin, cmd.Stderr = "/", []string{}, bytes.NewReader(input), &failure
	out, err := cmd.Output()
	switch {
	case ctx.Err() != nil:
		return errkind.Invalid("the file was not read within %v: deploy it from the command line", readerTime)
	case err != nil:
		return errkind.Invalid("%s", cmp.Or(strings.TrimSpace(failure.String()), err.Error()))
	}
	return writeJSON(w, json.RawMessage(out))
}

// ReaderCommand returns the hidden verb of that process.
func ReaderCommand() *cobra.Command {
	return &cobra.Command{Use: readerVerb, Hidden: true, Args: cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error {
		go exitAtLimits()
		var in readerInput
		if err := json.NewDecoder(cmd.InOrStdin()).Decode(&in); err != nil {
			return err
		}
		s, err := serverOfSession(in.Socket, in.Session)
		if err != nil {
			return err
		}
		c, err := s.read(cmd.Context(), in.File)
		if err != nil {
			return fmt.Errorf("%.10000v", err)
		}
		out, _ := json.Marshal(c) // plain data
		if len(out) > maxComposed {
			return fmt.Errorf("stack %s has more than %d bytes: split it", in.File.Stack, maxComposed)
		}
		_, err = cmd.OutOrStdout().Write(out)
		return err
	}}
}

// exitAtLimits watches the time too, since the daemon may have died.
func exitAtLimits() {
	var m runtime.MemStats
	for began := time.Now(); m.Sys < readerMemory && time.Since(began) < readerTime; time.Sleep(10 * time.Millisecond) {
		runtime.ReadMemStats(&m)
	}
	fmt.Fprintf(os.Stderr, "reading the file takes more than %d MiB or %v: deploy it from the command line\n", readerMemory>>20, readerTime)
	os.Exit(1)
}
