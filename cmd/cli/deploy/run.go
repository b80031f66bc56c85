package deploy

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/cmd/cli/stack"
	"skein/manager/api/imagecheck"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/runtime/backoff"
)

const (
	deploysPath = "/skein/deploys"
	// outageLimit is how long a command waits for a new leader, or for its daemon to start again.
	outageLimit = 2 * time.Minute
)

func stackPath(name, verb string) string { return "/skein/stacks/" + url.PathEscape(name) + "/" + verb }

func deployPath(id string) string { return deploysPath + "/" + url.PathEscape(id) }

// run is one command's connection and flags.
type run struct {
	daemon.Client
	cmd           *cobra.Command
	options       project.Options
	waitTurn      time.Duration
	format        string
	quiet, detach bool
	credentials   bool // are shown
	warned        map[string]bool
	hostsBefore   map[string]bool // of all routes, before the deploy; nil: nobody is there to be asked

	verbose        bool // always so for commands without the flag, which keep the output that they share with Docker
	planShown      bool
	routine        bool     // see isRoutine; never with verbose
	jobs           []string // the hooks and other jobs of the files
	readsFiles     bool
	unnamedContext string // see nameSources

	review         project.Review         // for the gate of the managers
	allowedEarly   []string               // what a person has allowed before the builds
	noticesOfFiles []project.PlanNotice   // see stack.Deployment.Notices
	unsaved        []project.PlanNotice   // see unsavedDatabases; shown with the plan, but no part of its JSON
	unchecked      []imagecheck.Unchecked // see stack.Deployment.UncheckedImages
	otherFiles     string                 // see stack.Deployment.OtherFiles
	deployment     *stack.Deployment      // remembers its lookups of images

	started func() // if set, is called when the managers have accepted the deploy

	reachedManager bool // the daemon is known to be a manager, so its outages are worth waiting for
}

func newRun(c daemon.Client, cmd *cobra.Command) *run {
	return &run{Client: c, cmd: cmd, format: "table", verbose: true, warned: map[string]bool{}}
}

func (r *run) withOutputFlags(quiet string) *run {
	r.cmd.Flags().BoolVarP(&r.quiet, "quiet", "q", false, quiet)
	r.cmd.Flags().BoolVar(&r.verbose, "verbose", false, "Show every field, note and step")
	r.cmd.Flags().StringVar(&r.format, "format", "table", "Format of the result: table, json or a Go template")
	r.cmd.PreRunE = func(*cobra.Command, []string) error { // a wrong one must not show only after the deploy
		return output.Table[any]{}.Print(io.Discard, &output.Options{Format: r.format}, nil)
	}
	return r
}

func (r *run) withWatchFlags() *run {
	return r.withOutputFlags("Print only the deploy's id, and the cause of a failure")
}

func (r *run) withOptionFlags() *run {
	fs := r.cmd.Flags()
	fs.StringVarP(&r.options.Message, "message", "m", "", "Comment for the stack's history")
	fs.DurationVar(&r.options.Timeout, "timeout", 0, "Fail after this time (default: after ten minutes without progress)")
	fs.BoolVar(&r.options.NoRollback, "no-rollback", false, "Do not roll back if the deploy fails")
	return r
}

func (r *run) withStartFlags() *run {
	r.cmd.Flags().BoolVarP(&r.detach, "detach", "d", false, "Do not wait for the result")
	r.cmd.Flags().BoolVar(&r.options.Supersede, "supersede", false, "Take over from a deploy of the stack that is still in progress")
	r.cmd.Flags().BoolVar(&r.options.Force, "force", false, "Replace the healthy members of a set although another is missing")
	r.cmd.Flags().DurationVar(&r.waitTurn, "wait-turn", 0, "Wait up to this long for other deploys of the stack, instead of failing")
	return r.withOptionFlags().withWatchFlags()
}

func (r *run) withCredentialsFlag() *run {
	output.CredentialsFlag(r.cmd, &r.credentials)
	return r
}

// shown has the path of a plan or a diff ask for credentials, if the flag does.
func (r *run) shown(path string) string {
	switch {
	case !r.credentials:
		return path
	case strings.Contains(path, "?"):
		return path + "&" + redact.Query
	}
	return path + "?" + redact.Query
}

func (r *run) startOptions() project.Options {
	r.options.Key = rand.Text()
	return r.options
}

// log takes what is meant for people.
func (r *run) log() io.Writer {
	if r.quiet || r.format != "table" {
		return io.Discard
	}
	return r.cmd.OutOrStdout()
}

// nameContext says where a deploy goes, if the user has a choice.
func (r *run) nameContext(w io.Writer) {
	if name := r.ContextAmongSeveral(r.cmd); name != "" {
		fmt.Fprintln(w, "Context:", printable.Line(name))
	}
}

// nameSources is stack.Options.NameSources. The context shares its line, if that is still to be named.
func (r *run) nameSources(facts []string) {
	w := r.cmd.ErrOrStderr()
	if r.unnamedContext != "" {
		w = r.log()
		facts = slices.Insert(facts, 0, "Context: "+printable.Line(r.unnamedContext))
		r.unnamedContext = ""
	}

	if len(facts) > 0 {
		fmt.Fprintln(w, strings.Join(facts, ". "))
	}
}

// warn prints each warning once: a deploy repeats those of its plan.
func (r *run) warn(warnings []string) {
	for _, text := range warnings {
		if !r.warned[text] {
			r.warned[text] = true
			fmt.Fprintln(output.Wrapped(r.cmd.ErrOrStderr()), printable.Text(text))
		}
	}
}

// result prints what is meant for programs, if the flags ask for it.
func (r *run) result(object any, id string) (err error) {
	switch w := r.cmd.OutOrStdout(); {
	case r.format == "json":
		err = json.NewEncoder(w).Encode(object)
	case r.format != "table":
		err = output.Table[any]{Header: []string{"ID"}, Row: func(any) []string { return []string{id} }}.Print(w, &output.Options{Format: r.format}, []any{object})
	case r.quiet:
		_, err = fmt.Fprintln(w, printable.Line(id))
	}
	return err
}

// isFinalResponse reports whether the daemon would respond to the same request with the same error again.
func isFinalResponse(err error) bool {
	kinds := []func(error) bool{
		errdefs.IsNotFound, errdefs.IsNotImplemented, errdefs.IsFailedPrecondition, errdefs.IsInvalidArgument, errdefs.IsConflict, errdefs.IsPermissionDenied,
	}
	return slices.ContainsFunc(kinds, func(is func(error) bool) bool { return is(err) })
}

// persist repeats a request while there is no leader or no daemon. It is not for the first request of a command: a wrong host should fail at once.
func (r *run) persist(method, path string, body, into any) error {
	ctx := r.cmd.Context()
	for since := (time.Time{}); ; {
		err := r.Repeatable().Ask(r.cmd, method, path, body, into)
		switch {
		case err == nil, isFinalResponse(err):
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case since.IsZero():
			since = time.Now()
			r.announceRetries(err)
		case time.Since(since) > outageLimit:
			return err
		}
		if err := backoff.Sleep(ctx, retryPause); err != nil {
			return err
		}
	}
}

// post is for requests that are safe to repeat.
func (r *run) post(path string, body, into any) error {
	return r.persist(http.MethodPost, path, body, into)
}
