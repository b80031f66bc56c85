// Package diagnose finds out what is wrong with a cluster, and which command fixes it. It reads the API with its caller's rights, and
// calls the routes that it sees there. So it runs on the node that is asked: also on a worker, and while there is no leader.
//
// Why explains one object, Doctor all, and Cause a task for an alert. They go by reason codes, never by the wording of one of Skein's messages;
// "go run ./test/soak faults" compares them with real daemons. Texts may come from containers: escape them for display.
package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/checkup"
	"skein/runtime/shellquote"
)

// The results are wire types.
type (
	Finding = checkup.Finding
	Fix     = checkup.Fix
)

func problem(check string, fix Fix, format string, a ...any) Finding {
	return Finding{Check: check, Severity: checkup.Problem, Cause: fmt.Sprintf(format, a...), Fix: fix}
}

func advice(check string, fix Fix, format string, a ...any) Finding {
	return Finding{Check: check, Severity: checkup.Advice, Cause: fmt.Sprintf(format, a...), Fix: fix}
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
		word := shellquote.Word(fmt.Sprint(arg))
		if name, ok := arg.(need); ok {
			word, f.Needs = `"${`+string(name)+`:?}"`, append(f.Needs, string(name))
		}
		before, after, _ := strings.Cut(line, "{}")
		f.Command, line = f.Command+before+word, after
	}
	f.Command += line
	return f
}

func containsAny(text string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(text, p) })
}
