// This file decides which settings are credentials, and what they open.

package leaks

import (
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"skein/manager/api/redact"
)

// patterns are compiled at their first use, so that no command starts slower for them.
var patterns = sync.OnceValue(func() (p struct {
	assignment, reference, url, token, plain             *regexp.Regexp // of text
	credential, public, password, ownKey, server, ofData *regexp.Regexp // of names
}) {
	p.assignment = regexp.MustCompile(`(?:define\(\s*["'](\w+)["'],|([A-Za-z][\w.-]*)(?:["'\]]*[ \t]*=>?|["']:|:[ \t]))` +
		`[ \t]*(?:"([^"\n]*)"|'([^'\n]*)'|([^\s"'=;,{\[][^\s"';,]*))`)
	p.reference = regexp.MustCompile("^(\\$[A-Za-z_]\\w*$|\\$\\w*[({]|[{<`]|%[({s]|%env|!\\w+$)")
	p.url = regexp.MustCompile(`([a-zA-Z][\w+.-]*)://(?:([^\s:/@"']*)(?::([^\s"',]*))?@)?([^\s/?"',;<>]*)[^\s"',;<>]*`)
	p.token = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.+?-----|\w+:\S+@tcp\(([^)]*)\)|\b[a-zA-Z]{2,6}[_-][\w-]{20,200}`)
	p.plain = regexp.MustCompile(`(?i:^(|true|false|yes|no|on|off|none|null|\d{1,4})$)|^\.?(/[a-z0-9_.-]+)+$`)

	const password = `PASSW(OR)?D|PASSPHRASE|(^|_|REQUIRE|DB)(PASS|PWD|PW)`
	p.password = regexp.MustCompile(`(` + password + `)$`)
	p.credential = regexp.MustCompile(`(` + password + `|SECRET|TOKEN|CREDENTIALS?|(_|API|ACCESS|PRIVATE|SECRET|ACCOUNT)KEY|KEY_BASE)` +
		`(_?\d+|_(LIVE|PROD|PRODUCTION|JSON|BASE64))?$`)
	p.public = regexp.MustCompile(`PUBLIC|PUBLISHABLE|(SITE|CACHE|ROUTING|PRIMARY|FOREIGN|SORT|PARTITION|TIME|MESSAGE)_KEY|(PROXY|CGI|WSGI|GRPC)_PASS`)
	p.ownKey = regexp.MustCompile(`^((APP|DJANGO|FLASK|RAILS|AUTH|NEXTAUTH|BETTER_AUTH)_)?(SECRET|SECRET_KEY|SECRET_KEY_BASE)$|^APP_KEY$` +
		`|(SESSION|COOKIE|JWT|CSRF|OTP|ENCRYPTION|FERNET|TOKEN)_(SECRET|KEY)|^(WORDPRESS_)?(AUTH|SECURE_AUTH|LOGGED_IN|NONCE)_KEY$|(ADMIN|SUPERUSER)_PASS`)
	p.server = regexp.MustCompile(`^(POSTGRES|POSTGRESQL|MYSQL|MARIADB|MONGO|MONGODB|MSSQL|REDIS|VALKEY|RABBITMQ|MINIO|MEILI|TYPESENSE|ELASTIC` +
		`|CLICKHOUSE|COUCHDB|DOCKER_INFLUXDB)_|^REQUIREPASS$`)
	p.ofData = regexp.MustCompile(`(DATABASE|DB|ELASTICSEARCH|OPENSEARCH|CLICKHOUSE)_UR[LI]$|DSN$`)
	return p
})

// credentialsIn returns the credentials and outside addresses in one setting of a scope, each with what it opens.
func (s Stack) credentialsIn(service Service, scope []setting, index int) map[string]reach {
	set, p := scope[index], patterns()
	if p.plain.MatchString(set.value) {
		return nil
	}
	found := s.credentialsOfURLs(set)
	for _, m := range p.token.FindAllStringSubmatch(set.value, -1) {
		if token, address := m[0], m[1]; address != "" {
			found[token] = s.reachOfHost(hostOf(address))
		} else if redact.Text(token) != token {
			found[token] = outside
		}
	}
	switch {
	case strings.Contains(set.value, "://"), p.public.MatchString(set.name), found[set.value] != unknown:
	case set.secret, p.credential.MatchString(set.name):
		found[set.value] = s.reachOfCredential(service, scope, index)
	case strings.HasSuffix(set.name, "HOST") && set.name != "HOST" && s.reachOfHost(hostOf(set.value)) == outside:
		found[set.value] = addressOnly
	}
	return found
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
		case isDataScheme(scheme), patterns().ofData.MatchString(set.name), redact.Text(whole) != whole:
			// The URL has a token, or is that of a database which lets in whoever knows its address.
			found[whole] = outside
		}
	}
	return found
}

func isDataScheme(scheme string) bool {
	families := []string{"postg", "mysql", "mariadb", "sqlserver", "mongodb", "redis", "valkey", "amqp", "nats", "kafka", "mqtt", "clickhouse", "smtp"}
	return slices.ContainsFunc(families, func(family string) bool { return strings.HasPrefix(scheme, family) })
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
	switch {
	case isOwn && !(isPassword && byAddress == outside):
		return ownKey
	case byAddress != unknown:
		return byAddress
	case service.Backend && p.server.MatchString(name), isPassword && slices.ContainsFunc(s.Services, namesBackend):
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
