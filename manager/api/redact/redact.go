// Package redact hides credentials from readers, and in plans, histories and errors, which end up in the logs of CI jobs and in chats.
//
// Values knows the values of a stack's variables, and finds them wherever they went. In specs it also knows their places, which
// hides short values and plain words. A password that a file spells out was never a variable,
// so Text and Field guess by names and forms. Who may see a plan may also ask for its values.
//
// GradeOf makes that guess. It also tells the client and previews which values are certainly credentials, so that they refuse nothing
// that a plan shows, and no deploy on a suspicion.
package redact

import (
	"iter"
	"regexp"
	"sync"
)

// Hidden stands for a credential.
const Hidden = "(hidden)"

// Query is the parameter with which a client asks for plans and histories as they are.
const Query = "show-credentials"

const (
	jwt = `eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+`
	// valueInText is a value in a line of text. It takes in commas and the like, which a password may have.
	valueInText = `("[^"]*"|'[^']*'|[^\s="'][^\s"]*)`
	// lookup is code that reads a setting, as a traceback quotes it: os.environ["KEY"], int(getenv('KEY')) or process.env.KEY.
	// A call of any other function may have the password itself as its argument.
	lookup = `^(?:\w+\()*(?:[$\w.:]+\[["'][\w.-]+["']\]|[\w.:]*(?i:env|get|fetch|var)\(["'][\w.-]+["'][),]|process\.env\.\w+)(?:\.\w+\(\))*[);,]*(?:\s|$)`
)

// patterns are compiled at their first use, so that no command starts slower for them.
var patterns = sync.OnceValue(func() (p struct {
	userKey, lookup, quoted *regexp.Regexp
	named, bare             []*regexp.Regexp
}) {
	secretName := namePattern()
	p.userKey = regexp.MustCompile(`(?:^|\.)(?:Env|Labels|Options|DriverOpts)(?:\.(.+)|\["(.+)"\])$`)
	p.lookup = regexp.MustCompile(lookup)
	p.quoted = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"`)
	p.named = []*regexp.Regexp{ // a name, and its value
		regexp.MustCompile(`(?i)\b(` + secretName + `)(?:['"\]]* *= *|": *)` + valueInText),
		regexp.MustCompile(`(?i)(?:^|\s)--?(` + secretName + `) +("[^"]*"|'[^']*'|[^\s"'-][^\s"]*)`),
		regexp.MustCompile(`(?i)\n[ \t]*(` + secretName + `): +` + valueInText),
		regexp.MustCompile(`(?i)\b(authorization|x-api-key): *(?:bearer +|basic +|token +)?` + valueInText),
	}
	p.bare = []*regexp.Regexp{ // a credential
		regexp.MustCompile(`://[^\s:/@]*:((?:\d*[^\s\d/]|/)\S*|\d+)@`), // but not http://host:8080/a@b
		regexp.MustCompile(`://([\w-]{16,})@`),
		regexp.MustCompile(`\w:(\S+)@(?:tcp|unix)\(`),
		regexp.MustCompile(`\bjdbc(?::\w+)+:[^\s:/@]+/([^/\s]\S*)@`), // jdbc:oracle:thin:USER/PASSWORD@HOST
		regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----(.+)`),
		regexp.MustCompile(`(?:hooks\.slack\.com/services|discord\.com/api/webhooks)/([\w/-]+)`),
		regexp.MustCompile(`\b((?:gh[pousr]_|github_pat_|glpat-|xox[abp]-|[sr]k_live_|sk-|SWMTKN-|SWMKEY-)[\w+/-]{20,}|` + jwt + `)`),
	}
	return p
})

// Text hides what looks like a credential in a text, such as the password of a URL or what follows "token=".
func Text(text string) string { return replace(text, guess(text), Hidden) }

func guess(text string) (found []span) {
	for part := range gradedParts(text) {
		found = append(found, part)
	}
	return found
}

// gradedParts yields the parts of a text that are hidden or credentials: known forms, and values after their names.
func gradedParts(text string) iter.Seq2[span, Grade] {
	return func(yield func(span, Grade) bool) {
		if text == "" {
			return
		}

		for _, re := range patterns().bare {
			for _, m := range re.FindAllStringSubmatchIndex(text, -1) {
				if !yield(span{m[2], m[3]}, GradeCredential) {
					return
				}
			}
		}

		for _, re := range patterns().named {
			for _, m := range re.FindAllStringSubmatchIndex(text, -1) {
				name, value := text[m[2]:m[3]], span{m[4], m[5]}
				grade := readName(name).grade(text[value.start:value.end])
				if grade == GradeSetting || patterns().lookup.MatchString(text[value.start:]) {
					continue
				}
				if !yield(value, grade) {
					return
				}
			}
		}
	}
}
