// This file has the words by which a name gives a credential away. No other package has such a list.

package redact

import (
	"slices"
	"strings"
)

// strength says how much a name proves. The stronger it is, the more values are certainly credentials under it: see certainFrom.
type strength int

const (
	none     strength = iota
	weak              // no value is certain, as under CACHE_KEY
	hint              // a generated value is, as under WEBHOOK_ID
	likely            // all but plain words and numbers, as under API_KEY_OPENAI
	sure              // all but a small number, as under STRIPE_KEY
	password          // every value, as under DB_PASSWORD
)

// word is a part of a name that speaks of a credential.
type word struct {
	text string
	// last is its strength at the end of a name, and inner that before other words.
	last, inner strength
	// isShort marks a word that also occurs by chance. It does not count in KEYCLOAK_URL, and does not hide the value of KEY_PREFIX.
	isShort bool
	// coversURL marks a word under which the path of a URL may be the credential.
	coversURL bool
	// isCarrier marks a word that names no credential, but something that may carry one. It raises no suspicion, so a plan shows
	// LICENSE=MIT and ALLOWED_HEADERS=Content-Type.
	isCarrier bool
}

// credentialWords are tried in order, and each takes its letters out of the name. So a word stands before those that it contains.
var credentialWords = []word{
	{text: "KEY_BASE", last: sure, inner: hint, isShort: true},
	{text: "PASSWORDS", last: likely, inner: likely},
	{text: "PASSWORD", last: password, inner: likely},
	{text: "PASSWD", last: password, inner: likely},
	{text: "PASSPHRASE", last: password, inner: likely},
	{text: "SECRET_KEY", last: password, inner: likely},
	{text: "SECRET", last: password, inner: likely, coversURL: true},
	{text: "PRIVATE_KEY", last: password, inner: likely},
	{text: "API_KEY", last: sure, inner: likely},
	{text: "ACCESS_KEY", last: sure, inner: likely},
	{text: "TOKENIZER", last: hint, inner: hint},
	{text: "MAX_TOKENS", last: weak, inner: weak},
	{text: "TOKEN", last: sure, inner: likely},
	{text: "CREDENTIALS", last: sure, inner: likely},
	{text: "CREDENTIAL", last: sure, inner: likely},
	{text: "AUTHORIZATION", last: likely, inner: likely},
	{text: "BASICAUTH", last: likely, inner: likely},
	{text: "WEBHOOK", last: likely, inner: hint, coversURL: true},

	// nginx has an address under these names, but PROXY_PASS is also the password of a proxy.
	{text: "PROXY_PASS", last: likely, isShort: true},
	{text: "CGI_PASS", last: weak, isShort: true},
	{text: "WSGI_PASS", last: weak, isShort: true},
	{text: "GRPC_PASS", last: weak, isShort: true},
	{text: "BYPASS", last: hint, isShort: true},

	{text: "PASS", last: password, inner: likely, isShort: true},
	{text: "PWD", last: password, inner: likely, isShort: true},
	{text: "DBPW", last: password, isShort: true},
	{text: "REQUIREPW", last: password, isShort: true},
	{text: "_PW", last: password, inner: likely, isShort: true},
	{text: "ACCOUNTKEY", last: sure, inner: likely, isShort: true},
	{text: "PUBKEY", last: weak, isShort: true},
	{text: "_KEY", last: sure, inner: hint, isShort: true},
	{text: "KEY", last: likely, inner: hint, isShort: true},
	{text: "KEYS", last: likely, inner: hint, isShort: true},
	{text: "AUTH", last: likely, inner: hint, isShort: true},
	{text: "SALT", last: likely, inner: hint, isShort: true},
	{text: "SIGNATURE", last: hint, inner: hint, isShort: true},
	{text: "_SIG", last: hint, isShort: true},

	{text: "HOOK", last: hint, inner: hint, isCarrier: true, coversURL: true},
	{text: "HEADERS", last: hint, isCarrier: true},
	{text: "HEADER", last: hint, isCarrier: true},
	{text: "LICENSE", last: hint, inner: hint, isCarrier: true},
	{text: "LICENCE", last: hint, inner: hint, isCarrier: true},
}

// limits are words that weaken a whole name, unless it speaks of a password or a secret too.
var limits = map[string]strength{
	"PUBLIC": weak, "PUBLICKEY": weak, "PUBLISHABLE": weak, "SITE_KEY": weak,
	"CACHE_KEY": weak, "FOREIGN_KEY": weak, "PARTITION_KEY": weak, "SORT_KEY": weak, "TIME_KEY": weak,
	// These name a column or a topic, but Azure, Rails and PagerDuty have credentials under them.
	"MESSAGE_KEY": hint, "PRIMARY_KEY": hint, "ROUTING_KEY": hint,
}

var (
	// publicEndings end the name of a key that is meant to be published. A bare SITE_KEY may be one with which a site signs.
	publicEndings = []string{"PUBLIC_KEY", "PUBLICKEY", "PUBLISHABLE_KEY", "_SITE_KEY"}
	// settingEndings end the name of a setting, whatever stands before them, as in DB_PASSWORD_FILE.
	settingEndings = []string{"_FILE", "_PATH", "_DIR", "_NAME", "_STDIN", "_TTL", "_TIMEOUT", "_LENGTH"}
	// variants may follow the last word without weakening it, as in STRIPE_KEY_LIVE. So may a number.
	variants = []string{"_LIVE", "_PROD", "_PRODUCTION", "_JSON", "_BASE64"}
	// properties say, after a credential's word, that the value only describes one, as in PASSWORD_MIN_LEN.
	properties = strings.Fields(`
		AGE DAYS DURATION EXPIRATION EXPIRE EXPIRES EXPIRY HOURS INTERVAL LIFETIME MINUTES ROTATION SECONDS TIMEOUT TTL VALIDITY
		ATTEMPTS BITS COST COUNT HISTORY ITERATIONS LEN LENGTH LIMIT MAX MIN ROUNDS SIZE
		ALG ALGO ALGORITHM ENCODER ENCODING ENCRYPTION FORMAT HASHER HASHERS METHOD METHODS MODE PATTERN POLICY REGEX STRATEGY TYPE VERSION
		ADDRESS ARN AUDIENCE DOMAIN ENDPOINT FINGERPRINT ID ISSUER REGION SCOPE SCOPES TENANT URI URL
		BACKEND DRIVER MANAGER PROVIDER STORAGE STORE TABLE
		COLUMN COOKIE DIR FIELD FILE HEADER LABEL NAME PARAM PATH PREFIX REALM REF RESET TEMPLATE`)
)

// reading is what a name says about its value.
type reading struct {
	strength   strength
	isSuspect  bool // plans hide the value even if it is not certain
	isProperty bool // each of its words is followed by one of the properties
	isPublic   bool // it ends as that of a public key
	coversURL  bool
}

// readName finds the strongest word of a name. In PASSWORD_RESET_TOKEN, RESET makes a hint of PASSWORD, and TOKEN is sure.
func readName(name string) reading {
	name = normalizeName(name)
	if endsInAny(name, settingEndings) {
		return reading{}
	}
	name = withoutVariant(name)

	limit := password
	for text, most := range limits {
		isJoinedAtEnd := strings.HasSuffix("_"+name, "_"+strings.ReplaceAll(text, "_", "")) // as in cacheKey
		if indexOfWholeWord(name, text) >= 0 || isJoinedAtEnd {
			limit = min(limit, most)
		}
	}

	r := reading{isProperty: true, isPublic: endsInAny(name, publicEndings)}
	for _, w := range credentialWords {
		for {
			before, after, found := w.cut(name)
			if !found {
				break
			}
			name = before + "#" + after

			s := w.strengthBefore(after)
			if w.last != password {
				s = min(s, limit)
			}
			r.strength = max(r.strength, s)
			r.coversURL = r.coversURL || w.coversURL
			if !w.isCarrier {
				r.isSuspect = r.isSuspect || !w.isShort || after == ""
				r.isProperty = r.isProperty && hasProperty(after)
			}
		}
	}
	return r
}

// cut finds the word in a name. One with _ in it may be written without: APIKEY is API_KEY.
func (w word) cut(name string) (before, after string, found bool) {
	if !w.isShort {
		if before, after, found = strings.Cut(name, w.text); found {
			return before, after, true
		}
		first, second, isPair := strings.Cut(w.text, "_")
		if isPair && strings.Contains(name, first) {
			return strings.Cut(name, first+second)
		}
		return "", "", false
	}

	// At the end, a short word may be joined to another, as in SMTPPASS.
	if before, found = strings.CutSuffix(name, w.text); found {
		return before, "", true
	}
	bare := strings.TrimPrefix(w.text, "_")
	if name == bare && bare != "KEY" { // A bare KEY has a row of its own.
		return "", "", true
	}
	if i := indexOfWholeWord(name, bare); i >= 0 && i+len(bare) < len(name) {
		return name[:i], name[i+len(bare):], true
	}
	return "", "", false
}

// strengthBefore returns the word's strength in a name that goes on with rest.
func (w word) strengthBefore(rest string) strength {
	switch {
	case rest == "":
		return w.last
	case hasProperty(rest) && w.isShort: // AUTH_CLIENT_ID is generated, and no credential.
		return none
	case hasProperty(rest):
		return min(w.inner, hint)
	case rest[0] != '_': // as in SECRETS or PASSWORDHASH
		return min(w.inner, likely)
	}
	return w.inner
}

// hasProperty also finds one that is joined to the word before it, as in tokenType.
func hasProperty(rest string) bool {
	for part := range strings.SplitSeq(rest, "_") {
		if slices.Contains(properties, part) {
			return true
		}
	}
	return false
}

// normalizeName returns a name in capitals, with _ between its words: --db.password gives DB_PASSWORD.
func normalizeName(name string) string {
	isSeparator := func(r rune) bool { return (r < 'A' || r > 'Z') && (r < '0' || r > '9') }
	return strings.Join(strings.FieldsFunc(strings.ToUpper(name), isSeparator), "_")
}

// withoutVariant cuts a variant from the end of a name, and the numbers from its words: KEY2_EU gives KEY_EU.
func withoutVariant(name string) string {
	for _, variant := range variants {
		// KEY_BASE64 is read as KEY_BASE, which says more than a bare KEY.
		if base, found := strings.CutSuffix(name, variant); found && !strings.HasSuffix(name, "KEY_BASE64") {
			name = base
			break
		}
	}

	parts := strings.Split(name, "_")
	for i, part := range parts {
		parts[i] = strings.TrimRight(part, "0123456789")
	}
	return strings.TrimRight(strings.Join(parts, "_"), "_")
}

func endsInAny(name string, endings []string) bool {
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(name, ending) })
}

func indexOfWholeWord(name, text string) int {
	if !strings.Contains(name, text) {
		return -1
	}
	return strings.Index("_"+name+"_", "_"+text+"_")
}

// namePattern matches the names that are looked for in free text. There, a short word counts only at the end of a name: each match
// takes its value out of the search, and that of key_size=1,password=x has a password in it.
func namePattern() string {
	var anywhere, atEnd, alone []string
	for _, w := range credentialWords {
		text, needsBorder := strings.CutPrefix(w.text, "_")
		text = strings.ReplaceAll(text, "_", ".?")
		switch {
		case w.isCarrier: // The credentials in headers={"token": …} are found by their own names.
		case !w.isShort:
			anywhere = append(anywhere, text)
		case needsBorder:
			atEnd = append(atEnd, `[_.-]`+text)
			alone = append(alone, text)
		default:
			atEnd = append(atEnd, text)
		}
	}

	long := `[\w.-]*(?:` + strings.Join(anywhere, "|") + `)[\w.-]*`
	short := `[\w.-]*(?:` + strings.Join(atEnd, "|") + `)[\d_]*`
	return `(?:` + long + `|` + short + `|` + strings.Join(alone, "|") + `)`
}
