package leaks

import (
	"fmt"
	"math/rand"
	"strings"
	"testing"
	"testing/quick"
)

// shop has a database with the password "hunter2", and the given web service.
func shop(web Service) Stack {
	web.Key = "web"
	db := Service{Key: "db", Backend: true, Env: []string{"POSTGRES_PASSWORD=hunter2"}}
	return Stack{App: "shop", Hosts: []string{"web", "db", "minio"}, Services: []Service{db, web}}
}

func env(variables ...string) Service { return Service{Env: variables} }
func command(line string) Service     { return Service{Command: []string{"sh", "-c", line}} }

func file(source, content string, variables ...string) Service {
	_, name, _ := strings.Cut(source, ":")
	return Service{Env: variables, Files: []File{{Source: source, Target: "/run/secrets/" + name, Content: content}}}
}

// describe lists the sources of the web service's leaks. Those that only get a warning are in brackets.
func describe(leaks []Leak) string {
	var words []string
	for _, leak := range leaks {
		if leak.Outside {
			words = append(words, leak.Source)
		} else if leak.Service == "web" {
			words = append(words, "["+leak.Source+"]")
		}
	}
	return strings.Join(words, " ")
}

func TestPreviewWithTheValuesOfProduction(t *testing.T) {
	for _, c := range []struct {
		web  Service
		want string
	}{
		{env("V=1", "DEBUG=false", "MAIL=ann@example.com", "DOCS=https://example.com/docs", "TOKEN_TTL=3600", "HOST=0.0.0.0"), ""},
		{env("STRIPE_PUBLISHABLE_KEY=pk_abcdef", "TLS_KEY=/etc/tls/key.pem", "API_TOKEN=", "DATABASE_URL=sqlite:///data/db"), ""},
		{env("DATABASE_URL=postgres://app:other@db:5432/app", "CACHE=redis://localhost"), ""},
		{env("PGPASSWORD=hunter2"), ""},
		{env("DB_PASSWORD=other"), ""},
		{env("AWS_ENDPOINT_URL=http://minio:9000", "AWS_SECRET_ACCESS_KEY=abcdef"), ""},
		{env("DSN=app:other@tcp(db:3306)/app", "CONN=Server=db;User=app;Password=abcdef"), ""},
		{env("SECRET_KEY=abcdef", "SHOP_SECRET_KEY=ghijkl"), "[SECRET_KEY] [SHOP_SECRET_KEY]"},
		{env("DATABASE_URL=postgres://app:p%40ss@pg.example.com/app"), "DATABASE_URL"},
		{env("DATABASE_URL=postgres://app:hunter2@other_db/app"), "DATABASE_URL"},
		{env("QUEUE=redis://192.0.2.7:6379"), "QUEUE"},
		{env("DATABASE_URL=http://192.0.2.7:8123"), "DATABASE_URL"},
		{env("DB_HOST=pg.example.com", "DB_PASSWORD=hunter2"), "[DB_HOST] DB_PASSWORD"},
		{env("HOST=0.0.0.0", "STRIPE_RETURN_URL=http://web/", "STRIPE_SECRET_KEY=abcdef", "TOKEN=ghijkl"), "STRIPE_SECRET_KEY TOKEN"},
		{env("CHAT=https://hooks.slack.com/services/T0/B0/abcdef"), "CHAT"},
		{env("PAY=sk_live_" + strings.Repeat("a1", 12)), "PAY"},
		{env("DSN=app:other@tcp(my.example.com:3306)/app", "CONN=Server=ms.example.com;Password=abcdef"), "CONN DSN"},
		{command("migrate --database postgres://app:abcdef@pg.example.com/app"), "command:web"},
		{command("sync --api-key abcdef"), "command:web"},
		{command("PGPASSWORD=hunter2 psql -h pg.example.com"), "command:web"},
		{command(`PGPASSWORD=hunter2 psql -h db; sync --token "$TOKEN"; API_KEY=$(cat /key) run`), ""},
		{file("secret:stripe", "abcdef==\n"), "secret:stripe"},
		{file("secret:pw", "hunter2\n"), ""},
		{file("secret:x", "abcdef", "SQL_HOST=db", "SQL_PASSWORD_FILE=/run/secrets/x"), ""},
		{file("secret:url", "postgres://app:abcdef@db/app"), ""},
		{file("secret:secret_key", "abcdef"), "[secret:secret_key]"},
		{file("config:motd", "hello"), ""},
		{file("file:a.yml", "sql:\n  host: db\n  user: app\n  password: abcdef\nsite:\n  host: example.com\n"), ""},
		{file("file:a.yml", "sql:\n  host: db\nmail:\n  host: example.com\n  password: abcdef\n"), "file:a.yml"},
		{file("file:a.json", `{"pay":{"apiKey":"abcdef"}}`), "file:a.json"},
		{file("file:a.php", `define('SMTP_PASSWORD', 'abcdef');`), "file:a.php"},
		{file("file:a.py", "API_TOKEN = os.environ['API_TOKEN']\npassword = form.password\n"), ""},
		{file("file:nginx.conf", "proxy_pass http://app;\nssl_certificate_key /etc/key.pem;\n"), ""},
	} {
		stack := shop(c.web)
		if got := describe(Find(stack, stack, nil)); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.web, got, c.want)
		}
	}
}

func TestPreviewWithOtherValues(t *testing.T) {
	production := shop(env("DATABASE_URL=postgres://app:long%2Dpassword@pg.example.com/app"))
	for _, c := range []struct {
		web  Service
		want string
	}{
		{env("DATABASE_URL=postgres://test:other@pg.example.com/test", "API_TOKEN=only-in-previews"), ""},
		{env("DATABASE_URL=postgres://app:long-password@pg.example.com/test"), "DATABASE_URL"},
		{env("DATABASE_URL=postgres://app:long-password@db/app"), "[DATABASE_URL]"},
		{env("RENAMED=long-password"), "DATABASE_URL"},
		{command("mysql -plong-password"), "DATABASE_URL"},
		{file("file:pgpass", "*:*:*:app:long-password"), "DATABASE_URL"},
	} {
		if got := describe(Find(production, shop(c.web), nil)); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.web, got, c.want)
		}
		if left := Find(production, shop(c.web), []string{"DATABASE_URL"}); left != nil {
			t.Errorf("%+v: allowed, and yet %v", c.web, left)
		}
	}
}

func TestTokenIsFoundInAnyTextAndNeverShown(t *testing.T) {
	holds := func(random [12]byte, before, after string) bool {
		token := fmt.Sprintf("%x", random)
		found := Find(shop(env("API_TOKEN="+token)), shop(file("file:notes", before+token+after)), nil)
		return describe(found) == "API_TOKEN" && !strings.Contains(fmt.Sprint(found), token)
	}
	if err := quick.Check(holds, &quick.Config{Rand: rand.New(rand.NewSource(1))}); err != nil {
		t.Error(err)
	}
}
