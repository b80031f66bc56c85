package checkup

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"skein/manager/api"
)

// Answer explains one object.
type Answer struct {
	Kind      string // "service", "task", "node", "stack", "route"; "cluster" if that cannot answer
	Name      string
	State     string
	Findings  []Finding      // problems first
	Decisions []api.Decision `json:",omitempty"` // the last that the cluster took about a service
	Checked   []string       `json:",omitempty"` // what was looked at
	// DownNodes has a summary for each node that several of Findings name as their DownNode. It can be shown in their place.
	DownNodes []Finding `json:",omitempty"`
}

// Examination is what "skein doctor" has found.
type Examination struct {
	Findings []Finding // problems first
	// Bundle describes the cluster for someone who helps, if that was asked for.
	Bundle json.RawMessage `json:",omitempty"`
}

// Severities of a finding.
const (
	Problem = "problem" // something does not work, or is about to fail
	Advice  = "advice"
)

// Finding is one cause.
type Finding struct {
	Check    string // such as "out-of-memory"
	Severity string
	Object   string // such as "service web"
	Cause    string
	Details  []string `json:",omitempty"`
	Logs     []string `json:",omitempty"` // the last lines of a task
	Fix      Fix      `json:",omitzero"`
	// Conditions are the codes of GET /skein/conditions that it explains. Without any, it comes from a test that only this question ran.
	Conditions []string `json:",omitempty"`
	// DownNode is the id of a node that is down, if that is the whole cause and the node's fix is all there is to do.
	DownNode string `json:",omitempty"`
}

// Fix is what to do about a finding.
type Fix struct {
	Command string   `json:",omitempty"` // for a POSIX shell
	Node    string   `json:",omitempty"` // the machine on which root runs it; empty: where the question was asked
	Needs   []string `json:",omitempty"` // variables in Command that a person must set
	Note    string   `json:",omitempty"`
	// Safe is a path of the API. A POST to it does what Command does, and neither restarts a task nor loses data.
	Safe string `json:",omitempty"`
	// Done is set by whoever has sent that POST and no longer gets the finding.
	Done bool `json:",omitempty"`
}

// HasProblem reports whether any finding is more than advice, and not fixed.
func HasProblem(list []Finding) bool {
	return slices.ContainsFunc(list, func(f Finding) bool { return f.Severity == Problem && !f.Fix.Done })
}

// maxDetails keeps a finding on one screen in a cluster of any size.
const maxDetails = 10

// With adds details.
func (f Finding) With(details ...string) Finding {
	f.Details = slices.Concat(f.Details, Few(details))
	return f
}

// Few shortens a long list, and says by how much.
func Few(list []string) []string {
	if len(list) <= maxDetails {
		return list
	}
	return append(list[:maxDetails:maxDetails], fmt.Sprintf("%d more", len(list)-maxDetails))
}

// On names the machine on which root runs the command.
func (f Fix) On(node string) Fix {
	f.Node = node
	return f
}

// WithNote adds a sentence to the note.
func (f Fix) WithNote(format string, a ...any) Fix {
	f.Note = strings.TrimSpace(f.Note + " " + fmt.Sprintf(format, a...))
	return f
}

// RefusedToken is the finding for a request whose token the cluster does not know.
func RefusedToken(err error) Finding {
	fix := Fix{Command: `skein token create "${NAME:?}"`, Needs: []string{"NAME"}}
	fix = fix.WithNote("An admin runs it with the name of your user. Put what it prints into SKEIN_TOKEN.")
	return Finding{Check: "token", Severity: Problem, Object: "token", Cause: err.Error(), Fix: fix}
}

// NoDaemon is the finding for a daemon that does not answer.
func NoDaemon(err error) Finding {
	fix := Fix{Command: "systemctl status skein; journalctl -u skein -n 50"}
	return Finding{Check: "daemon", Severity: Problem, Object: "daemon", Cause: err.Error(), Fix: fix}
}
