// This file decides what the credentials in a setting open. Package redact says what a credential is.

package leaks

import (
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"skein/manager/api/knowndb"
	"skein/manager/api/redact"
)

// patterns are compiled at their first use, so that no command starts slower for them.
var patterns = sync.OnceValue(func() (p struct {
	assignment, reference, url, jdbc, token, noHost *regexp.Regexp // of text
	version                                         *regexp.Regexp // of values
	password, ownKey, ownSeed, ofData, ofStructure  *regexp.Regexp // of names
}) {
	p.assignment = regexp.MustCompile(`(?:define\(\s*["'](\w+)["'],|([A-Za-z][\w.-]*)(?:["'\]]*[ \t]*=>?|["']:|:[ \t]))` +
		`[ \t]*(?:"([^"\n]*)"|'([^'\n]*)'|([^\s"'=;,{\[][^\s"';,]*))`)
	p.reference = regexp.MustCompile("^(\\$[A-Za-z_]\\w*$|\\$\\w*[({]|[{<`]|%[({s]|%env|!\\w+$)")
	p.url = regexp.MustCompile(`([a-zA-Z][\w+.-]*)://(?:([^\s:/@"']*)(?::([^\s"',]*))?@)?([^\s/?"',;<>]*)[^\s"',;<>]*`)
	p.jdbc = regexp.MustCompile(`\bjdbc(?::\w+)+:[^\s:/@]+/([^/\s]\S*)@(?:\w*:?//)?([^\s/?"',;]*)`) // jdbc:oracle:thin:USER/PASSWORD@HOST:PORT:SID
	p.token = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.+?-----|\w+:\S+@tcp\(([^)]*)\)|\b[a-zA-Z]{2,6}[_-][\w-]{20,200}`)
	p.version = regexp.MustCompile(`^(npm:)?[~^>=]*\d+\.\d+\.\d`)
	p.noHost = regexp.MustCompile(`(?i:^(|true|false|yes|no|on|off|none|null|\d{1,4})$)|^\.?(/[a-z0-9_.-]+)+$`)

	// A password belongs to the address beside it. A token does not.
	p.password = regexp.MustCompile(`(PASSW(OR)?D|PASSPHRASE|(^|_|REQUIRE|DB)(PASS|PWD|PW))$`)
	p.ownKey = regexp.MustCompile(`^((APP|DJANGO|FLASK|RAILS|AUTH|NEXTAUTH|BETTER_AUTH)_)?(SECRET|SECRET_KEY|SECRET_KEY_BASE)$|^APP_KEY$` +
		`|(SESSION|COOKIE|JWT|CSRF|OTP|ENCRYPTION|FERNET|TOKEN)_(SECRET|KEY)|^(WORDPRESS_)?(AUTH|SECURE_AUTH|LOGGED_IN|NONCE)_KEY$|(ADMIN|SUPERUSER)_PASS`)
	// WordPress, Strapi, Laravel, Django and Rails sign or encrypt with these.
	p.ownSeed = regexp.MustCompile(`SALT$|^APP_(PREVIOUS_)?KEYS$|SECRET_KEY_FALLBACKS$|ENCRYPTION_PRIMARY_KEY$`)
	p.ofData = regexp.MustCompile(`(DATABASE|DB)_UR[LI]$|DSN$`)
	p.ofStructure = regexp.MustCompile(`(^|[^_])(KEY|HOOK|HEADER)S?$|^SIG(NATURE)?$`)
	return p
})

// credentialsIn returns the credentials and outside addresses in one setting of a scope, each with what it opens.
func (s Stack) credentialsIn(service Service, scope []setting, index int) map[string]reach {
	set, p := scope[index], patterns()
	found := s.credentialsOfURLs(set)
	for _, m := range p.token.FindAllStringSubmatch(set.value, -1) {
		if token, address := m[0], m[1]; address != "" {
			found[token] = s.reachOfHost(hostOf(address))
		} else if redact.GradeOf("", token) == redact.GradeCredential {
			found[token] = outside
		}
	}

	switch {
	case found[set.value] != unknown:
	case set.isCredential():
		found[set.value] = s.reachOfCredential(service, scope, index)
	case set.isHost() && s.reachOfHost(hostOf(set.value)) == outside:
		found[set.value] = addressOnly
	}
	return found
}

// isCredential reports whether all of the value is one. A URL or a connection string only has credentials in it, which are judged by the
// address beside them.
func (set setting) isCredential() bool {
	scheme, _, hasURL := strings.Cut(set.value, "://")
	switch {
	case hasURL && (set.secret || !strings.ContainsAny(scheme, " {")):
		return false
	case set.secret: // It is taken for a token, even if its name says nothing.
		return redact.GradeOf(set.name+"_TOKEN", set.value) == redact.GradeCredential
	case set.name == "", set.isOfStructure(), set.isDependency():
		return false
	}
	return redact.GradeOf(set.name, set.value) == redact.GradeCredential && redact.Field("Env."+set.name, set.value) == redact.Hidden
}

// isOfStructure reports whether a file names a part of its data, as key, sig and storageKey do in JSON and in code. Names such as apiKey,
// which make a credential of any word, are not meant.
func (set setting) isOfStructure() bool {
	return set.isInFile() && patterns().ofStructure.MatchString(set.name) && redact.GradeOf(set.name, "word") != redact.GradeCredential
}

// isDependency reports whether a file gives the version of a package whose name ends like a password's, as "minipass": "^7.1.2" does in
// most of npm's lock files.
func (set setting) isDependency() bool {
	endsInPassByChance := strings.HasSuffix(set.name, "PASS") && !patterns().password.MatchString(set.name)
	return set.isInFile() && endsInPassByChance && patterns().version.MatchString(set.value)
}

func (set setting) isInFile() bool {
	return strings.HasPrefix(set.source, "file:") || strings.HasPrefix(set.source, "config:")
}

// isHost leaves out a bare HOST, which is often where the app listens.
func (set setting) isHost() bool {
	isNamedSo := strings.HasSuffix(set.name, "HOST") && set.name != "HOST"
	return isNamedSo && !strings.Contains(set.name, "PUBLIC") && !strings.Contains(set.value, "://") && !patterns().noHost.MatchString(set.value)
}

func (s Stack) credentialsOfURLs(set setting) map[string]reach {
	found := map[string]reach{}
	for _, m := range patterns().url.FindAllStringSubmatch(set.value, -1) {
		whole, scheme, password, host := m[0], m[1], m[3], m[4]
		if isReference(host) {
			continue
		}
		leads := s.reachOfHost(hostOf(host))
		if decoded, err := url.PathUnescape(password); err == nil {
			password = decoded
		}
		switch {
		case password != "" && !isReference(password):
			found[password] = leads
		case leads == inside:
		case isDataURL(set.name, scheme), redact.GradeOf(set.name, whole) == redact.GradeCredential:
			// The URL has a token, or is that of a database which lets in whoever knows its address.
			found[whole] = outside
		}
	}

	for _, m := range patterns().jdbc.FindAllStringSubmatch(set.value, -1) {
		password, address := m[1], m[2]
		host, _, _ := strings.Cut(address, ":")
		if !isReference(password) && !isReference(host) && s.reachOfHost(host) == outside {
			found[password] = outside
		}
	}
	return found
}

// isDataURL reports whether a URL is that of a database or a broker, by its scheme or by the name of its setting.
func isDataURL(name, scheme string) bool {
	return knowndb.IsScheme(scheme) || knowndb.IsURLVariable(name) || patterns().ofData.MatchString(name)
}

// configuresServer reports whether a database or a broker reads a setting. REQUIREPASS stands for the option of Redis.
func configuresServer(name string) bool {
	return knowndb.IsServerVariable(name) || name == "REQUIREPASS"
}

// hostOf takes a URL, HOST:PORT or a host. It returns "" for the path of a socket.
func hostOf(address string) string {
	if m := patterns().url.FindStringSubmatch(address); m != nil {
		address = m[4]
	}
	address, _, _ = strings.Cut(address, "/")
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return strings.Trim(address, "[]")
}

// reachOfCredential tells what a credential opens that has no address in its own value.
func (s Stack) reachOfCredential(service Service, scope []setting, index int) reach {
	name, p := scope[index].name, patterns()
	isPassword := p.password.MatchString(name)
	isOwn := p.ownKey.MatchString(name) || p.ownKey.MatchString(strings.TrimPrefix(name, normalize(s.App)+"_"))
	byAddress := s.reachOfAddressFor(service, scope, index)
	namesBackend := func(other Service) bool { return other.Backend && strings.HasPrefix(name, normalize(other.Key)+"_") }

	// A variable such as NEO4J_AUTH or AUTH_SALT says what it is for. The name of a secret is too short to rely on that.
	if !scope[index].secret {
		isPassword = isPassword || strings.HasSuffix(name, "_AUTH")
		isOwn = isOwn || p.ownSeed.MatchString(name)
	}

	opensOutsideHost := byAddress == outside && (isPassword || strings.Contains(name, "_PASS"))
	switch {
	case isOwn && !opensOutsideHost:
		return ownKey
	case byAddress != unknown:
		return byAddress
	case service.Backend && configuresServer(name), isPassword && slices.ContainsFunc(s.Services, namesBackend):
		return inside
	}
	return unknown
}

// maxDistance bounds how many settings lie between a credential and its address, and with that the time that a large file takes.
const maxDistance = 100

// reachOfAddressFor tells where the address leads that belongs to a credential, as DB_HOST does to DB_PASSWORD. The address whose name
// has most in common with the credential's counts. Of several such it is the last one before the credential, as in a file with sections.
func (s Stack) reachOfAddressFor(service Service, scope []setting, index int) reach {
	name := scope[index].name
	passwordWord := patterns().password.FindString(name)
	result, longestStem := unknown, -1
	for i := max(0, index-maxDistance); i < min(len(scope), index+maxDistance); i++ {
		stem, isAddress := addressStem(scope[i].name)
		if !isAddress || scope[i].value == "" || !strings.HasPrefix(name, stem) {
			continue
		}
		leads := s.reachOfHost(hostOf(scope[i].value))
		isHostFlag := scope[i].name == "HOST" && scope[i].source == service.commandSource()
		switch {
		case isHostFlag && leads == outside && passwordWord != "":
			return outside // as with PGPASSWORD and psql -h
		case stem == "" && name != passwordWord:
			// A bare HOST is often where the app listens, which says nothing about its tokens.
		case len(stem) > longestStem, len(stem) == longestStem && i < index:
			result, longestStem = leads, len(stem)
		}
	}
	return result
}

// addressStem returns DB for DB_HOST, and false for a name that is not that of an address.
func addressStem(name string) (string, bool) {
	for _, word := range []string{"HOST", "HOSTNAME", "SERVER", "ADDR", "ENDPOINT", "ENDPOINT_URL", "URL", "URI"} {
		if stem, found := strings.CutSuffix(name, word); found {
			return strings.TrimSuffix(stem, "_"), true
		}
	}
	return "", false
}
