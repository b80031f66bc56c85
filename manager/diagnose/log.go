package diagnose

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"skein/manager/api/health"
	"skein/runtime/shellquote"
)

// frame matches a line of a stack trace. Most are indented. Those of Rust and PHP are numbered, and Sidekiq prints Ruby's bare.
const frame = `^(\s|\d+: 0x|#\d+ |\S+:\d+:in .[^']*'$)`

var (
	complaint = pattern(`(?i)error\b|exception|fatal|panic|critical|\bcrit\b|emerg|failed|denied|refused|forbidden|timed out|invalid|cannot|can't|could not|unable to|too (many|large|long)|no such|not (found|allowed|permitted)|(?-i:\bE(CONN[A-Z]+|ADDR[A-Z]+|[A-Z]+UNREACH|NO(ENT|MEM|SPC|TFOUND|TDIR)|ACCES|PERM|PIPE|ROFS|[MN]FILE|TIMEDOUT|AI_AGAIN|ISDIR)\b)`)
	// exception takes the line in which a runtime names the error. Servers often add vaguer ones after it, as "Worker failed to boot".
	exception = pattern(`^([\w.$]*(Error|Exception|ImproperlyConfigured)|panic|Caused by): `)
	// clientError takes what Django, nginx, Apache and Rails log when anybody asks for something that is not there or not theirs.
	clientError = pattern(`\b(Not Found|Forbidden|Unauthorized|Bad Request|Method Not Allowed)( \(.*\))?: /|` +
		`(\(2: No such file or directory\)|is forbidden|forbidden by rule), client: |File does not exist: |not found or unable to stat|No route matches`)
	// notFound is also what most frameworks log for a path that they do not serve, such as that of a test request.
	// Express and Koa log it as an exception.
	notFound = pattern(`\b(NotFound)?Error: Not Found$|(?i:not found)`)
	// stackFrame also takes lines of an access log, in which clients choose the words.
	stackFrame = pattern(frame + `|^(During handling|The above exception)|HTTP/[\d.]+" \d`)
	traceLine  = pattern(frame)
	digits     = pattern(`\d+`)
)

// pattern compiles at the first use, not at the start of every command.
func pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// said returns the lines of the log in which a word begins with one of the phrases.
func (q *inquiry) said(phrases ...string) []string {
	return where(q.log, regexp.MustCompile(`(?i)\b(`+strings.Join(phrases, "|")+")").MatchString)
}

func isComplaint(line string) bool {
	return complaint().MatchString(line) && !stackFrame().MatchString(line)
}

// complaints counts the lines that report an error, and returns the last few that differ in more than numbers.
func complaints(log []string) (count int, last []string) {
	lines := where(log, isComplaint)
	seen := map[string]bool{}
	for _, line := range slices.Backward(lines) {
		if kind := digits().ReplaceAllString(line, ""); !seen[kind] && len(last) < often {
			last, seen[kind] = slices.Insert(last, 0, line), true
		}
	}
	return len(lines), last
}

// lastLines are those of a task that has ended, with the errors that a long stack trace would push out.
func lastLines(log []string) []string {
	end := tail(log, 10)
	_, earlier := complaints(log)
	return append(where(earlier, func(line string) bool { return !slices.Contains(end, line) }), end...)
}

// ErrorAbove returns the error of a log's last stack trace, if it lies above the last few lines and those report none.
// Ruby, PHP and Java print an exception above its trace, which is often longer than those lines.
func ErrorAbove(log []string, lastLines int) string {
	if count, _ := complaints(tail(log, lastLines)); count > 0 {
		return ""
	}

	above := linesAboveLastTrace(log)
	if len(above) == 0 || len(above) > len(log)-lastLines {
		return ""
	}

	// A heading or a quoted line of code may stand between the error and its frames.
	if errors := where(tail(above, 3), isComplaint); len(errors) > 0 {
		return errors[len(errors)-1]
	}
	return above[len(above)-1]
}

// linesAboveLastTrace returns all that a log has before its last run of frames. It is empty if there is no such run.
func linesAboveLastTrace(log []string) []string {
	const shortestTrace = 3
	frames := 0

	for i, line := range slices.Backward(log) {
		switch {
		case traceLine().MatchString(line):
			frames++
		case frames >= shortestTrace:
			return log[:i+1]
		default:
			frames = 0
		}
	}
	return nil
}

// checkLog quotes the errors that no other finding does.
func (q *inquiry) checkLog(known []Finding) []Finding {
	log := q.log
	if !q.refusesVisitors {
		log = withoutRefusals(log)
	}

	count, lines := complaints(log)
	lines = where(lines, func(line string) bool {
		return !slices.ContainsFunc(known, func(f Finding) bool { return slices.Contains(f.Logs, line) })
	})
	if len(lines) == 0 || !q.ailing && count < often {
		return nil
	}
	f := advice("log", Fix{}.WithNote("Full log: skein logs %s", shellquote.Word(q.Spec.Name)), "%s reports errors, in %d of its last %d lines", q.taskName(q.task), count, len(q.log))
	f.Logs = lines
	return []Finding{f}
}

// withoutClientErrors leaves out the lines that scanners and Skein's own test requests cause in a healthy app.
func withoutClientErrors(log []string) []string {
	return where(log, func(line string) bool { return !clientError().MatchString(line) })
}

// withoutRefusals is for quoting a task that runs. A line does not say which request has caused it, so "not found" alone counts as no error.
func withoutRefusals(log []string) []string {
	return where(withoutClientErrors(log), func(line string) bool {
		rest := notFound().ReplaceAllString(line, "")
		return rest == line || complaint().MatchString(rest)
	})
}

// TellingLine returns the line of a log that best explains why a service is not healthy, or "".
func TellingLine(log []string, s health.Service) string {
	switch {
	case s.Has(health.Refuses): // The refusals are the fault.
	case s.Has(ofTasks...): // "not found" may be why a task has ended.
		log = withoutClientErrors(log)
	default:
		log = withoutRefusals(log)
	}

	candidates := where(log, exception().MatchString)
	if len(candidates) == 0 {
		_, candidates = complaints(log)
	}
	if len(candidates) == 0 && s.Has(health.CrashLoop, health.JobFailed) { // A program's last words need not sound like an error.
		candidates = where(log, func(line string) bool { return line != "" && !stackFrame().MatchString(line) })
	}
	if len(candidates) == 0 {
		return ""
	}
	return candidates[len(candidates)-1]
}

func tail(lines []string, n int) []string { return lines[max(0, len(lines)-n):] }
