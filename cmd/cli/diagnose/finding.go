// Package diagnose finds out what is wrong with a cluster, and which command mends it. It only reads the API, with its caller's rights.
//
// Why explains one object, Doctor all. Causes are recognised by the wording of errors, since nodes of any version report nothing else;
// "go run ./test/soak faults" compares that with real daemons. Texts may come from containers: escape them for display.
package diagnose

import (
	"fmt"
	"slices"
	"strings"
)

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

// HasProblem reports whether any finding is more than advice, and not mended.
func HasProblem(list []Finding) bool {
	return slices.ContainsFunc(list, func(f Finding) bool { return f.Severity == Problem && !f.Fix.Done })
}

func problem(check string, fix Fix, format string, a ...any) Finding {
	return Finding{Check: check, Severity: Problem, Cause: fmt.Sprintf(format, a...), Fix: fix}
}

func advice(check string, fix Fix, format string, a ...any) Finding {
	return Finding{Check: check, Severity: Advice, Cause: fmt.Sprintf(format, a...), Fix: fix}
}

// maxDetails keeps a finding on one screen in a cluster of any size.
const maxDetails = 10

func (f Finding) with(details ...string) Finding {
	f.Details = slices.Concat(f.Details, few(details))
	return f
}

func few(list []string) []string {
	if len(list) <= maxDetails {
		return list
	}
	return append(list[:maxDetails:maxDetails], fmt.Sprintf("%d more", len(list)-maxDetails))
}

func about(object string, list ...Finding) []Finding {
	for i := range list {
		list[i].Object = object
	}
	return list
}

func problemsFirst(list []Finding) []Finding {
	list = append([]Finding{}, list...)
	slices.SortStableFunc(list, func(a, b Finding) int { return strings.Compare(b.Severity, a.Severity) })
	return list
}

// need is an argument of run that a person must supply. The shell refuses the command until the variable is set.
type need string

// run makes a Fix of a command line in which each {} stands for an argument. Only this function puts foreign text into a command.
func run(line string, args ...any) (f Fix) {
	for _, arg := range args {
		word := quote(fmt.Sprint(arg))
		if name, ok := arg.(need); ok {
			word, f.Needs = `"${`+string(name)+`:?}"`, append(f.Needs, string(name))
		}
		before, after, _ := strings.Cut(line, "{}")
		f.Command, line = f.Command+before+word, after
	}
	f.Command += line
	return f
}

func quote(word string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@"
	if word != "" && word[0] != '=' && strings.Trim(word, plain) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

func (f Fix) on(node string) Fix {
	f.Node = node
	return f
}

func (f Fix) note(format string, a ...any) Fix {
	f.Note = strings.TrimSpace(f.Note + " " + fmt.Sprintf(format, a...))
	return f
}

// between returns the text after the first start, up to end or its own end; "" without start.
func between(text, start, end string) string {
	_, text, _ = strings.Cut(text, start)
	text, _, _ = strings.Cut(text, end)
	return text
}

func containsAny(text string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(text, p) })
}
