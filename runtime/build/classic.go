package build

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	controlapi "github.com/moby/buildkit/api/services/control"
)

// BuildKit's name for an instruction, as "[stage 2/3] RUN make", and its error for a command that failed.
var (
	stepName      = regexp.MustCompile(`(?s)^\[([^]]*?) *(\d+/\d+)\] (.*)`)
	failedProcess = regexp.MustCompile(`process (".*") did not complete successfully: exit code: (\d+)$`)
)

const stderrStream = 2

type stepState struct{ named, cached bool }

// classicOutput writes progress in the words of Docker's classic builder, which SDKs parse. It is silent while the context and the Dockerfile
// are read, so that an error in them can be the answer's status.
type classicOutput struct {
	w     io.Writer
	steps map[string]stepState // what was printed, by digest
	err   error                // of the first write that failed
}

func (o *classicOutput) printf(format string, a ...any) {
	if o.err == nil {
		_, o.err = fmt.Fprintf(o.w, format, a...)
	}
}

func (o *classicOutput) print(st *controlapi.StatusResponse) {
	for _, v := range st.Vertexes {
		if v.Started != nil {
			o.step(v)
		}
	}
	for _, l := range st.Logs {
		if l.Stream == stderrStream {
			o.printf("\x1b[91m%s\x1b[0m", l.Msg)
		} else {
			o.printf("%s", l.Msg)
		}
	}
	for _, w := range st.Warnings {
		o.printf("[Warning] %s\n", w.Short)
	}
}

func (o *classicOutput) step(v *controlapi.Vertex) {
	s, m := o.steps[v.Digest], stepName.FindStringSubmatch(v.Name)
	switch _, base, lookup := strings.Cut(v.Name, "internal] load metadata for "); {
	case s.named:
	case m != nil && m[1] != "": // stages run side by side, and each counts for itself
		o.printf("Step %s : %s (%s)\n", m[2], m[3], m[1])
	case m != nil:
		o.printf("Step %s : %s\n", m[2], m[3])
	case lookup:
		o.printf("Looking up %s\n", base)
	}
	if m != nil && v.Cached && !s.cached && !strings.HasPrefix(m[3], "FROM ") {
		o.printf(" ---> Using cache\n")
	}
	o.steps[v.Digest] = stepState{named: true, cached: s.cached || v.Cached}
}

// classicError makes an error with a place in the Dockerfile the client's, and words a failed command as the classic builder does.
func classicError(err error) error {
	var at sourceError
	if !errors.As(err, &at) {
		return err
	}
	if m := failedProcess.FindStringSubmatch(at.text); m != nil {
		if command, bad := strconv.Unquote(m[1]); bad == nil {
			at.text = fmt.Sprintf("%sThe command '%s' returned a non-zero code: %s", strings.TrimSuffix(at.text, m[0]), command, m[2])
		}
	}
	return sourceError{at.text, errors.Join(errdefs.ErrInvalidArgument, at.cause)}
}
