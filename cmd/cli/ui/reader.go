// This file has a process of its own read a visitor's Compose file or env file. A few lines of aliases, variables or ranges of ports can cost the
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
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"skein/manager/api"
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
	OnlyEnv         bool // The answer is an imported, not a composed.
}

func (t *team) compose(w http.ResponseWriter, r *http.Request, v visit) error {
	return t.runReader(w, r, v, readerInput{})
}

func (t *team) env(w http.ResponseWriter, r *http.Request, v visit) error {
	return t.runReader(w, r, v, readerInput{OnlyEnv: true})
}

// refuseReading refuses what the API would refuse too, but only after the work. Without a stack, the file has to name it.
func refuseReading(user *api.User, stack string) error {
	isDeployRole := func(role string) bool { return strings.HasPrefix(role, api.UserDeploy) }
	switch {
	case user.MayDeploy(stack), stack == "" && slices.ContainsFunc(user.Roles, isDeployRole):
		return nil
	case stack == "":
		return errkind.Denied("user %s may not deploy: that needs the role deploy", user.Name)
	}
	return errkind.Denied("user %s may not deploy stack %.100s: that needs the role deploy:%.100[2]s", user.Name, stack)
}

func (t *team) runReader(w http.ResponseWriter, r *http.Request, v visit, in readerInput) error {
	in.Socket = t.socket
	in.Session = v.session
	if err := readJSON(w, r, &in.File); err != nil {
		return err
	}
	if err := refuseReading(v.user, in.File.Stack); err != nil {
		return err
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
		c, err := in.read(cmd.Context())
		if err != nil {
			return fmt.Errorf("%.10000v", err)
		}
		out, _ := json.Marshal(c) // plain data
		if len(out) > maxComposed {
			return fmt.Errorf("the stack has more than %d bytes: split it", maxComposed)
		}
		_, err = cmd.OutOrStdout().Write(out)
		return err
	}}
}

func (in readerInput) read(ctx context.Context) (any, error) {
	if in.OnlyEnv {
		return importEnv(in.File)
	}

	s, err := serverOfSession(in.Socket, in.Session)
	if err != nil {
		return nil, err
	}
	return s.read(ctx, in.File)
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
