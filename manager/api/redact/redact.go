// Package redact hides what looks like a credential in plans, histories and errors, which end up in the logs of CI jobs and in chats.
//
// It guesses by names and forms, and rather hides too much. It is no access control: who may see a plan may also ask for its values.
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
	// minKnown is the length from which a known password is looked for in a text. Shorter ones are often words, such as "postgres".
	minKnown = 10
)

// patterns are compiled at their first use, so that no command starts slower for them.
var patterns = sync.OnceValue(func() (p struct {
	secret, harmless, userKey *regexp.Regexp
	named, bare               []*regexp.Regexp
}) {
	p.secret = regexp.MustCompile(`(?i)\b` + secretName + `$`)
	p.harmless = regexp.MustCompile(`(?i)[_.-](?:file|path|dir|name|stdin|ttl|timeout|length)$`)
	p.userKey = regexp.MustCompile(`(?:^|\.)(?:Env|Labels|Options|DriverOpts)(?:\.(.+)|\["(.+)"\])$`)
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

// Text hides the credentials in a text, such as the password of a URL or what follows "token=". env is the environment of the program that
// wrote the text: its credentials are hidden wherever they stand.
func Text(text string, env ...string) string {
	if text == "" {
		return ""
	}
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		if len(value) >= minKnown && strings.Contains(text, value) && isCredential(name, value) {
			text = strings.ReplaceAll(text, value, Hidden)
		}
	}
	for _, re := range patterns().bare {
		text = hideLastGroup(re, text, func([]int) bool { return true })
	}
	for _, re := range patterns().named {
		text = hideLastGroup(re, text, func(m []int) bool { return isCredential(text[m[2]:m[3]], text[m[4]:m[5]]) })
	}
	return text
}

// hideLastGroup replaces the last group of each match that is to be hidden.
func hideLastGroup(re *regexp.Regexp, text string, hide func(match []int) bool) string {
	var b strings.Builder
	done := 0
	for _, m := range re.FindAllStringSubmatchIndex(text, -1) {
		if hide(m) {
			b.WriteString(text[done:m[len(m)-2]] + Hidden)
			done = m[len(m)-1]
		}
	}
	return b.String() + text[done:]
}
