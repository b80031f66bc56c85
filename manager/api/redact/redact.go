// Package redact hides credentials from readers, and in plans, histories and errors, which end up in the logs of CI jobs and in chats.
//
// Values knows the values of a stack's variables, and finds them wherever they went. In specs it also knows their places, which
// hides short values and plain words. A password that a file spells out was never a variable,
// so Text and Field guess by names and forms. Who may see a plan may also ask for its values.
package redact

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Hidden stands for a credential.
const Hidden = "(hidden)"

// Query is the parameter with which a client asks for plans and histories as they are.
const Query = "show-credentials"

const (
	// secretName matches the name of a credential. The short words count only at its end: PASS_MIN_LENGTH and KEYCLOAK_URL are none.
	secretName = `(?:[\w.-]*(?:passw(?:or)?d|passphrase|secret|token|credential|(?:api|access|private).?key|webhook|basicauth|authorization)[\w.-]*` +
		`|[\w.-]*(?:pass|pwd|keys?|salt|auth|signature|[_.-]pw)[\d_]*|pw|sig)`
	// word is a value in a line of text. It takes in commas and the like, which a password may have.
	word = `("[^"]*"|'[^']*'|[^\s="'][^\s"]*)`
	// lookup is code that reads a setting, as a traceback quotes it: os.environ["KEY"], int(getenv('KEY')) or process.env.KEY.
	// A call of any other function may have the password itself as its argument.
	lookup = `^(?:\w+\()*(?:[$\w.:]+\[["'][\w.-]+["']\]|[\w.:]*(?i:env|get|fetch|var)\(["'][\w.-]+["'][),]|process\.env\.\w+)(?:\.\w+\(\))*[);,]*(?:\s|$)`
)

// patterns are compiled at their first use, so that no command starts slower for them.
var patterns = sync.OnceValue(func() (p struct {
	secret, harmless, userKey *regexp.Regexp
	lookup, quoted            *regexp.Regexp
	named, bare               []*regexp.Regexp
}) {
	p.secret = regexp.MustCompile(`(?i)\b` + secretName + `$`)
	p.harmless = regexp.MustCompile(`(?i)[_.-](?:file|path|dir|name|stdin|ttl|timeout|length)$`)
	p.userKey = regexp.MustCompile(`(?:^|\.)(?:Env|Labels|Options|DriverOpts)(?:\.(.+)|\["(.+)"\])$`)
	p.lookup = regexp.MustCompile(lookup)
	p.quoted = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"`)
	p.named = []*regexp.Regexp{ // a name, and its value
		regexp.MustCompile(`(?i)\b(` + secretName + `)(?:['"\]]* *= *|": *)` + word),
		regexp.MustCompile(`(?i)(?:^|\s)--?(` + secretName + `) +("[^"]*"|'[^']*'|[^\s"'-][^\s"]*)`),
		regexp.MustCompile(`(?i)\n[ \t]*(` + secretName + `): +` + word),
		regexp.MustCompile(`(?i)\b(authorization|x-api-key): *(?:bearer +|basic +|token +)?` + word),
	}
	p.bare = []*regexp.Regexp{ // a credential
		regexp.MustCompile(`://[^\s:/@]*:((?:\d*[^\s\d/]|/)\S*|\d+)@`), // but not http://host:8080/a@b
		regexp.MustCompile(`://([\w-]{16,})@`),
		regexp.MustCompile(`\w:(\S+)@(?:tcp|unix)\(`),
		regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----(.+)`),
		regexp.MustCompile(`(?:hooks\.slack\.com/services|discord\.com/api/webhooks)/([\w/-]+)`),
		regexp.MustCompile(`\b((?:gh[pousr]_|github_pat_|glpat-|xox[abp]-|[sr]k_live_|sk-|SWMTKN-|SWMKEY-)[\w+/-]{20,}|eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+)`),
	}
	return p
})

// isCredential reports whether a value with this name is one.
func isCredential(name, value string) bool {
	plain := []string{"", Hidden, "true", "false", "yes", "no", "on", "off", "0", "1"}
	value = strings.ToLower(strings.Trim(value, `"',}`))
	if slices.Contains(plain, value) || strings.HasPrefix(value, "/run/secrets/") {
		return false
	}
	return patterns().secret.MatchString(name) && !patterns().harmless.MatchString(name)
}

// Text hides what looks like a credential in a text, such as the password of a URL or what follows "token=".
func Text(text string) string { return replace(text, guess(text), Hidden) }

func guess(text string) (found []span) {
	if text == "" {
		return nil
	}
	for _, re := range patterns().bare {
		for _, m := range re.FindAllStringSubmatchIndex(text, -1) {
			found = append(found, span{m[2], m[3]})
		}
	}
	for _, re := range patterns().named {
		for _, m := range re.FindAllStringSubmatchIndex(text, -1) {
			name, value := text[m[2]:m[3]], span{m[4], m[5]}
			if isCredential(name, text[value.start:value.end]) && !patterns().lookup.MatchString(text[value.start:]) {
				found = append(found, value)
			}
		}
	}
	return found
}
