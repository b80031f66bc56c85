package redact

import (
	"strings"
	"testing"
)

// In the tables «…» marks what must be hidden.
func split(marked string) (plain, hidden string) {
	plain = strings.NewReplacer("«", "", "»", "").Replace(marked)
	for {
		before, rest, found := strings.Cut(marked, "«")
		hidden += before
		if !found {
			return plain, hidden
		}
		hidden += Hidden
		_, marked, _ = strings.Cut(rest, "»")
	}
}

func TestText(t *testing.T) {
	for _, marked := range []string{
		"postgres://shop:«hunter2»@db:5432/shop", "redis://:«p@ss/word»@cache", "amqp://a:«1234»@mq", "amqp://a:«12ab»@mq", "http://host:8080/a@b", "ssh://git@host/repo",
		"https://«0123456789abcdef0123»@sentry.example/1", "shop:«hunter2»@tcp(db:3306)/shop", "registry:5000/app@sha256:0123",
		"jdbc:oracle:thin:scott/«tiger»@db:1521/X",
		"host=db password=«a,b;c» sslmode=off", "Server=db;Pwd=«hunter2»", "addr=nas,username=ann,password=«hunter2»", "https://a.example/?x=1&token=«abc»",
		`{"user":"ann","apiKey": «"a b"»}`, "rails['smtp_password'] = «'a b'»", "db:\n  password: «hunter2»\n  user: ann",
		"redis-server --requirepass «hunter2» --port 1", "app --password-stdin x --token-file /x --auth --port 1", "curl -H Authorization: Bearer «abc» url",
		"-----BEGIN EC PRIVATE KEY-----«\nabc\n»", "https://hooks.slack.com/services/«T0/B0/abc»", "use «ghp_0123456789abcdefghijklmn» here",
		"secret not found: shop_key", "invalid token: expired", "node.labels.key==a", "fetch secret shop_db: denied",
		`PAYMENT_KEY = os.environ["PAYMENT_KEY"]`, `token = ENV.fetch('TOKEN')`, `key = int(os.getenv("KEY", 0))`, "const apiKey = process.env.API_KEY;",
		"password=«abc[def»", "password = «Secret('hunter2')»", "key = «os.getenv('KEY','hunter2')»", "password=«a['b']c»",
		`login with "«correct horse»" refused by postgres`,
	} {
		plain, want := split(marked)
		var values Values
		values.AddEnvironment([]string{"DB_PASSWORD=correct horse", "PGPASSWORD=postgres", "HINT=refused by postgres"})
		got := values.Text(plain)
		if got != want || Text(got) != got {
			t.Errorf("%q became %q and then %q, want %q", plain, got, Text(got), want)
		}
	}
}

func TestField(t *testing.T) {
	for path, marked := range map[string]string{
		"A.Env.PGPASSWORD": "«a b»", "A.Env.SECRET_KEY_BASE": "«x»", "A.Env.DB_PASS": "«x»", "A.Env.STRIPE_KEY": "«x»", "A.Env.SLACK_WEBHOOK_URL": "«x»",
		"A.Env[3]": `DB_PASSWORD=«a "b" c»`, "A.Env[4]": "URL=mysql://a:«b»@db", "A.Args[0]": "--api-key=«a b»", "A.Args[1]": "PORT=1 TOKEN=«x» app",
		`LogDriver.Options["splunk-token"]`: "«x»", "Labels.traefik.http.middlewares.a.basicauth.users": "«ann:hash»",
		"A.Env.DB_PASSWORD_FILE": "/x", "A.Env.TLS_KEY": "/run/secrets/key", "A.Env.ALLOW_EMPTY_PASSWORD": "yes", "A.Env.TOKEN": `""`, "A.Env.KEYCLOAK_URL": "http://a",
		"A.Secrets[0].SecretName": "shop_password", "Labels.skein.secrets.versions": "shop_key=2", "Labels.traefik.http.routers.auth.rule": "Host(`a`)",
	} {
		plain, want := split(marked)
		got := Field(path, plain)
		if got != want {
			t.Errorf("%s: %q became %q, want %q", path, plain, got, want)
		}
	}
}

func TestAChangeStillShows(t *testing.T) {
	d := Diff{Before: map[string]string{"Args[0]": "--requirepass"}, After: map[string]string{"Args[0]": "--port", "Args[2]": "--requirepass"}}
	for _, c := range [][5]string{
		{"Env.PASSWORD", "a", "b", "(hidden)", "(hidden, changed)"},
		{"Env.PASSWORD", "", "b", "", "(hidden)"},
		{"Env.URL", "pg://u:a@db", "pg://u:b@db", "pg://u:(hidden)@db", "pg://u:(hidden, changed)@db"},
		{"Env.URL", "pg://u:a@db", "pg://u:a@db2", "pg://u:(hidden)@db", "pg://u:(hidden)@db2"},
		{"Args[1]", "a", "6379", "(hidden)", "6379"},
		{"Args[3]", "", "a", "", "(hidden)"},
	} {
		before, after := new(Values).InDiff(d)(c[0], c[1], c[2])
		if before != c[3] || after != c[4] {
			t.Errorf("%q: got %q and %q", c, before, after)
		}
	}
}
