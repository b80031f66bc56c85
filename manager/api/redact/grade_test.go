package redact

import (
	"strings"
	"testing"
)

const random = "q7Hw2LxR9vKd4TzB8mNc3YfJ6sGp1AeU"

func TestGradeOf(t *testing.T) {
	for _, test := range []struct {
		name      string
		variables []string // RANDOM stands for a generated value
		want      Grade
	}{
		{"a word at the end", []string{"STRIPE_KEY=live", "API_TOKEN=15m", "SECRET_KEY_BASE=x", "SSH_PUB_KEY=x", "db.password=x"}, GradeCredential},
		{"a variant after the word", []string{"STRIPE_KEY_LIVE=live", "TOKEN_2=abc", "KEY_BASE64=abc", "GCP_CREDENTIALS_JSON=abc"}, GradeCredential},
		{"a word before others", []string{"STRIPE_SECRET_KEY_EU=RANDOM", "API_KEY_OPENAI=Ab-12", "DB_PASSWORD_REPLICA=hunter2"}, GradeCredential},
		{"a typed password", []string{"DB_PASSWORD_EU=admin123", "DB_PASSWORD_EU=Summer-2026", "DB_PASSWORD_EU=otter!", "BASIC_AUTH=ann:otter"}, GradeCredential},
		{"a passphrase", []string{"DB_PASSWORD_EU=mauve-otter-lamp", "REDIS_AUTH=mauve otter lamp", "MAIL_PASSWORD_EU=abcdefghijklmnop"}, GradeCredential},
		{"a short word before others", []string{"STRIPE_KEY_EU=RANDOM", "DB_PASS_REPLICA=hunter2", "KEY2_EU=RANDOM"}, GradeCredential},
		{"a word that is joined to others", []string{"SMTPPASS=sunshine", "stripeKey=hunter2", "PASSWORDHASH=hunter2"}, GradeCredential},
		{"a word that may also name a setting", []string{"COMPOSER_AUTH=RANDOM", "REDIS_AUTH=hunter2", "HASH_SALT=hunter2"}, GradeCredential},
		{"a numeric password", []string{"DB_PASSWORD=123456", "DB_PASSWORD=1234"}, GradeCredential},
		{"the strongest word", []string{"PASSWORD_RESET_TOKEN=abc", "BYPASS_TOKEN=abc"}, GradeCredential},
		{"a generated value under a property", []string{"VAULT_SECRET_ID=RANDOM", "AWS_ACCESS_KEY_ID=AKIAIOSFODNN7EXAMPLE"}, GradeCredential},
		{"a generated value under the name of a column", []string{"COSMOS_PRIMARY_KEY=RANDOM", "PAGERDUTY_ROUTING_KEY=RANDOM"}, GradeCredential},
		{"a name that only resembles a public one", []string{"WEBSITE_KEY=abc", "REALTIME_KEY=abc", "PROXY_PASSWORD=abc"}, GradeCredential},
		{"a secret under a public name", []string{"PUBLIC_DB_PASSWORD=abc", "NEXT_PUBLIC_PAY=sk_live_RANDOM"}, GradeCredential},
		{"a URL with a login", []string{"QUEUE=amqp://shop:hunter2@mq", "OAUTH_TOKEN_URL=https://shop:hunter2@id.example.com"}, GradeCredential},
		{"a URL with a token", []string{"MAPS=https://example.com/?key=abc", "WEBHOOK_URL=https://example.com/hooks/RANDOM"}, GradeCredential},
		{"a JDBC login", []string{"LEGACY=jdbc:oracle:thin:scott/tiger@example.com:1521/X", "LEGACY=jdbc:oracle:oci:scott/tiger@//db/X"}, GradeCredential},
		{"a hook with a token", []string{"BUILD_HOOK_URL=https://example.com/5c23354f454e1350f8543e78", "DEPLOY_HOOK=https://example.com/RANDOM"}, GradeCredential},
		{"a carrier of a generated value", []string{"OTLP_HEADERS=x-team=RANDOM", "AUTH_HEADER=Bearer RANDOM", "CMS_LICENSE=RANDOM"}, GradeCredential},
		{"a named credential in a carrier", []string{"HEADERS=a=1,password=abc"}, GradeCredential},
		{"a credential within a value", []string{"CONN=Server=db;Password=abc", "ROLE=eyJhbGci.eyJzdWIi.c2ln"}, GradeCredential},

		{"the key of a cache or a table", []string{"CACHE_KEY=v2", "CACHE_KEY=RANDOM", "sortKey=a-b", "PRIMARY_KEY=user_id"}, GradeHidden},
		{"a token for browsers", []string{"NEXT_PUBLIC_MAP_TOKEN=RANDOM", "PUBLIC_ANON_KEY=eyJhbGci.eyJzdWIi.c2ln"}, GradeHidden},
		{"a property in words", []string{"PASSWORD_HASHER=Argon2PasswordHasher", "password_encryption=scram-sha-256", "secretName=a-b"}, GradeHidden},
		{"a readable value", []string{"SMTP_AUTH=login", "TOKEN_HOST=id.example.com", "MAIL_SIGNATURE=Best regards"}, GradeHidden},
		{"a choice", []string{"SMTP_AUTH=cram_md5", "SMTP_AUTH=XOAUTH2", "HOST_AUTH=scram-sha-256", "DEFAULT_AUTH=caching_sha2_password"}, GradeHidden},
		{"a choice after the word", []string{"OAUTH2_TOKEN_GRANT=client_credentials", "TOKEN_BUDGET=250k", "PASSWORD_RULES=lower,digit"}, GradeHidden},
		{"a word or a number after the word", []string{"PASSWORD_STRENGTH=medium", "MAIL_PASSWORD_SUPPORT=sunshine", "PASSWORD_GRACE=3600"}, GradeHidden},
		{"a number that may be a key", []string{"API_KEY=1234", "TOKEN_ID=12345678"}, GradeHidden},
		{"a lookalike", []string{"TOKENIZER=gpt-2", "CACHE_BYPASS=all", "FASTCGI_PASS=php:9000"}, GradeHidden},
		{"a path, or nothing", []string{"TLS_KEY=/etc/tls/key.pem", "API_KEY=none"}, GradeHidden},
		{"a URL whose path may be secret", []string{"WEBHOOK_URL=https://example.com/alerts", "API_TOKEN=https://example.com"}, GradeHidden},
		{"a URL with the id of a tenant", []string{"OAUTH_TOKEN_URL=https://example.com/72f988bf-86f1-41af-91ab-2d7cd011db47/token"}, GradeHidden},
		{"a suspicion within a value", []string{"OPTIONS=-v --cache-key=v2"}, GradeHidden},
		{"perhaps more than a public key", []string{"SITE_KEY=RANDOM", "PUBLIC_KEY=abc,other=def"}, GradeHidden},

		{"a duration", []string{"ACCESS_TOKEN_EXPIRES_IN=15m", "TOKEN_LIFETIME=1h30m", "SECRET_ROTATION=30 days"}, GradeSetting},
		{"a small number", []string{"PASSWORD_MIN_LEN=12", "MAX_TOKENS=4096"}, GradeSetting},
		{"a plain URL", []string{"PASSWORD_RESET_URL=https://example.com/reset", "OAUTH_TOKEN_URL=https://example.com/oauth2/token"}, GradeSetting},
		{"a bare webhook", []string{"WEBHOOK_URL=https://example.com/"}, GradeSetting},
		{"a public key", []string{"RECAPTCHA_SITE_KEY=RANDOM", "STRIPE_PUBLISHABLE_KEY=pk_live_RANDOM", "PUBLIC_KEY=MFkw+13x=="}, GradeSetting},
		{"a switch", []string{"ALLOW_EMPTY_PASSWORD=yes", "API_TOKEN="}, GradeSetting},
		{"the place of a credential", []string{"DB_PASSWORD_FILE=/Run/db", "TLS_KEY=/run/secrets/key", "SECRET_NAME=shop"}, GradeSetting},
		{"a carrier of plain text", []string{"LICENSE=GPL-3.0-or-later", "ALLOWED_HEADERS=Content-Type,X-B3-TraceId", "skein.hook=before"}, GradeSetting},
		{"a carrier's plain URL", []string{"HOOK_URL=https://example.com/alerts", "LICENSE_URL=https://example.com/RANDOM"}, GradeSetting},
		{"JDBC without a login", []string{"LEGACY=jdbc:oracle:thin:@//db:1521/X", "LEGACY=jdbc:postgresql://db/shop?user=a@b"}, GradeSetting},
		{"a short word by chance", []string{"KEYCLOAK_REALM=RANDOM", "KEY_SEPARATOR=::", "AUTH0_CLIENT_ID=RANDOM", "AUTHOR=RANDOM"}, GradeSetting},
		{"no word", []string{"COMMIT=RANDOM", "ASSETS=https://example.com/RANDOM", "REPOSITORY=ssh://git@example.com/shop"}, GradeSetting},
	} {
		t.Run(test.name, func(t *testing.T) {
			for _, variable := range test.variables {
				name, value, _ := strings.Cut(strings.ReplaceAll(variable, "RANDOM", random), "=")
				if got := GradeOf(name, value); got != test.want {
					t.Errorf("%s has grade %d, want %d", variable, got, test.want)
				}

				isHidden := Field("Env."+name, value) != value
				if isHidden != (test.want >= GradeHidden) {
					t.Errorf("a plan shows %s as %s", variable, Field("Env."+name, value))
				}
			}
		})
	}
}

func TestPlansHideAnOutsideValueOfAnyGrade(t *testing.T) {
	values := &Values{}
	values.AddVariables(map[string]string{"RECAPTCHA_SITE_KEY": random})

	if _, got := values.InDiff(Diff{})("Spec.Env.RECAPTCHA_SITE_KEY", "", random); got != Hidden {
		t.Errorf("got %q", got)
	}
}
