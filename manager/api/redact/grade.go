package redact

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// Grade says how certainly a value is a credential. Each grade includes the duties of those below it.
type Grade int

const (
	// GradeSetting is for a value that a plan may show, unless it comes from outside the Compose files.
	GradeSetting Grade = iota
	// GradeHidden is a suspicion. That is enough to hide a value, since a wrong guess costs little there.
	GradeHidden
	// GradeCredential is certain. Only this grade may refuse a deploy.
	GradeCredential
)

// GradeOf grades a value by its name, which may be empty, and by what it has in it, such as the password of a URL.
//
//	ACCESS_TOKEN_EXPIRES_IN=15m          a setting
//	CACHE_KEY=v2                         hidden
//	STRIPE_KEY=live                      a credential, by its name
//	QUEUE=amqp://shop:hunter2@mq         a credential, by its form
func GradeOf(name, value string) Grade {
	named := readName(name)
	grade := named.grade(value)
	if grade == GradeCredential {
		return grade
	}

	// Supabase's key for browsers is a JWT.
	if named.strength == weak && forms().jwt.MatchString(value) {
		return GradeHidden
	}
	for _, inner := range gradedParts(value) {
		grade = max(grade, inner)
	}

	// In a URL, a parameter such as key or sig is a token, whatever its value looks like.
	if grade == GradeHidden && forms().url.MatchString(value) && len(guess(value)) > 0 {
		return GradeCredential
	}
	return grade
}

// isHiddenWhole reports whether a name hides all of its value. Under other names, guess may still find a part to hide.
func isHiddenWhole(name, value string) bool { return readName(name).grade(value) >= GradeHidden }

// grade judges a value as a whole.
func (r reading) grade(value string) Grade {
	if r.strength == none && !r.isSuspect || isSwitch(value) {
		return GradeSetting
	}

	namesSecret := strings.HasPrefix(strings.TrimLeft(value, `"'`), "/run/secrets/")
	if namesSecret && (r.strength < sure || forms().path.MatchString(strings.Trim(value, `"',}`))) {
		return GradeSetting
	}
	if forms().url.MatchString(value) {
		return r.gradeURL(value)
	}

	isAbsent := strings.EqualFold(value, "none") || strings.EqualFold(value, "null")
	if isAbsent || forms().path.MatchString(value) {
		return r.suspicion()
	}

	look := lookOf(value)
	switch {
	case look >= r.strength.certainFrom():
		return GradeCredential
	case look <= duration && (r.isProperty || r.strength == weak):
		return GradeSetting
	case r.isPublic && r.strength == weak && forms().oneKey.MatchString(value):
		return GradeSetting
	}
	return r.suspicion()
}

// gradeURL judges by the path. GradeOf finds a login or a parameter under any name.
func (r reading) gradeURL(url string) Grade {
	_, address, _ := strings.Cut(url, "://")
	_, path, _ := strings.Cut(address, "/")
	hasToken := isGenerated(path)

	// Under other names, what looks like a token is the id of a tenant, as in Microsoft's OAUTH_TOKEN_URL.
	pathMayBeSecret := r.coversURL || r.strength >= likely
	isPlain := forms().plainURL.MatchString(url) && !hasToken
	switch {
	case hasToken && pathMayBeSecret && r.strength > weak:
		return GradeCredential
	case isPlain && r.isProperty && (path == "" || !pathMayBeSecret):
		return GradeSetting
	}
	return r.suspicion()
}

func (r reading) suspicion() Grade {
	if r.isSuspect {
		return GradeHidden
	}
	return GradeSetting
}

// isSwitch reports whether a value only turns something on or off. It may come from a line of JSON.
func isSwitch(value string) bool {
	switches := []string{"", Hidden, "true", "false", "yes", "no", "on", "off", "0", "1"}
	return slices.Contains(switches, strings.ToLower(strings.Trim(value, `"',}`)))
}

// look says how much a value resembles a credential.
type look int

const (
	smallNumber look = iota
	duration
	readable // plain words, a number, a host, an email address or a sentence
	arbitrary
	generated
	beyondAll
)

// certainFrom returns the least look with which a value is certainly a credential.
func (s strength) certainFrom() look {
	return [...]look{
		none: beyondAll, weak: beyondAll, hint: generated, likely: arbitrary, sure: duration, password: smallNumber,
	}[s]
}

// forms are compiled at their first use, so that no command starts slower for them.
var forms = sync.OnceValue(func() (f struct {
	smallNumber, duration, readable  *regexp.Regexp
	path, url, plainURL, oneKey, jwt *regexp.Regexp
	token, uuid, terms, passphrase   *regexp.Regexp
}) {
	f.smallNumber = regexp.MustCompile(`^\d{1,4}$`)
	f.duration = regexp.MustCompile(`^(?:\d{1,6}(?:\.\d{1,2})? ?(?:ms|[smhdwy]|(?:sec|second|min|minute|hr|hour|day|week|month|year)s?)){1,3}$`)
	f.readable = regexp.MustCompile(`^(?:-?\d{1,10}(?:\.\d+)?|v\d{1,3}|\W{1,2}` +
		`|[A-Z_]{1,12}|[a-z_]{1,12}|[a-z]{0,8}[A-Z][a-z]{1,8}` +
		`|(?:[a-z.-]+@)?(?:[a-z-]+\.)+[a-z]{2,6}(?::\d{2,5})?` +
		`|\p{Lu}\p{Ll}*(?:[ ,]+\pL+)+[.!?]?)$`)

	// A term has few letters if it has digits too: md5, sha256 and 250k are terms, and hunter2 and admin123 are not.
	const term = `(?:[a-z]{1,14}|[a-z]{1,3}\d{1,3}|\d{1,4}[a-z]{0,2}|x?oauth2)`
	f.terms = regexp.MustCompile(`^` + term + `(?:[_,-]` + term + `)*$`)
	f.passphrase = regexp.MustCompile(`^[a-z]+(?:-[a-z]+){2,}$`)

	f.path = regexp.MustCompile(`^\.?(?:/[a-z0-9_.-]+)+$`) // A key in base64 may begin with a slash too, but has capitals.
	f.url = regexp.MustCompile(`^[a-zA-Z][\w+.-]*://\S*$`)
	f.plainURL = regexp.MustCompile(`^https?://[a-z0-9.-]+(?::\d+)?(?:/(?:[a-z_.-]{0,24}|[a-z]{1,5}\d(?:\.\d)?))*$`)
	f.oneKey = regexp.MustCompile(`^[\w+/.-]+=*$`)
	f.jwt = regexp.MustCompile(`^` + jwt + `$`)

	f.token = regexp.MustCompile(`[\w+-]{12,}`)
	f.uuid = regexp.MustCompile(`(?i)[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}`)
	return f
})

func lookOf(value string) look {
	switch {
	case forms().smallNumber.MatchString(value):
		return smallNumber
	case forms().duration.MatchString(value):
		return duration
	case isGenerated(value):
		return generated
	case forms().readable.MatchString(value), isChoice(value):
		return readable
	}
	return arbitrary
}

// isChoice reports whether a value is written as programs name their options: cram_md5, SCRAM-SHA-256 or client_credentials.
// Three words with hyphens are how password managers write a passphrase.
func isChoice(value string) bool {
	lower := strings.ToLower(value)
	isOneCase := value == lower || value == strings.ToUpper(value)
	return isOneCase && forms().terms.MatchString(lower) && !forms().passphrase.MatchString(lower)
}

// isGenerated reports whether a text has a part that no person would type. Argon2PasswordHasher and eu-central-1 have none.
func isGenerated(text string) bool {
	// Slashes and other signs cut a key into parts that are too short to tell.
	if isMixed(text) && !strings.Contains(text, " ") {
		return true
	}

	for _, token := range forms().token.FindAllString(text, -1) {
		if isMixed(token) || forms().uuid.MatchString(token) {
			return true
		}
		for run := range strings.FieldsFuncSeq(token, unicode.IsPunct) {
			isOneCase := run == strings.ToLower(run) || run == strings.ToUpper(run)
			hasDigit := strings.ContainsAny(run, "0123456789")
			if isOneCase && (len(run) >= 20 || len(run) >= 16 && hasDigit) {
				return true
			}
		}
	}
	return false
}

// isMixed reports whether a long word changes between letters and digits, or to capitals, at every fifth character or more often.
func isMixed(word string) bool {
	changes := 0
	previous := ' '
	for _, r := range word {
		toCapital := unicode.IsLower(previous) && unicode.IsUpper(r)
		toDigit := unicode.IsLetter(previous) && unicode.IsDigit(r)
		toLetter := unicode.IsDigit(previous) && unicode.IsLetter(r)
		if toCapital || toDigit || toLetter {
			changes++
		}
		previous = r
	}
	return len(word) >= 12 && changes*5 >= len(word)
}
