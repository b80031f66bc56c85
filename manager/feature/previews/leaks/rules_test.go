package leaks

import "testing"

func TestOnlyCertainCredentialsAreRefused(t *testing.T) {
	const random = "q7Hw2LxR9vKd4TzB8mNc3YfJ6sGp1AeU"

	for _, test := range []struct {
		name string
		web  Service
		want string // see describe
	}{
		{"a word after KEY", env("STRIPE_SECRET_KEY_EU="+random, "API_KEY_OPENAI=hunter5"), "API_KEY_OPENAI STRIPE_SECRET_KEY_EU"},
		{"a word after PASSWORD", env("MAIL_PASSWORD_SUPPORT=hunter4"), "MAIL_PASSWORD_SUPPORT"},
		{"a login in JSON", env(`COMPOSER_AUTH={"bearer": {"https://example.com": "` + random + `"}}`), "COMPOSER_AUTH"},
		{"a plain word as a key", env("STRIPE_KEY=live"), "STRIPE_KEY"},
		{"a numeric password", env("MAIL_PASSWORD=123456"), "MAIL_PASSWORD"},
		{"a webhook with a token", env("WEBHOOK_URL=https://example.com/hooks/" + random), "WEBHOOK_URL"},
		{"a hook with a token", env("BUILD_HOOK_URL=https://example.com/hooks/" + random), "BUILD_HOOK_URL"},
		{"a key in headers", env("OTLP_HEADERS=x-team=" + random), "OTLP_HEADERS"},
		{"a license", env("CMS_LICENSE=" + random), "CMS_LICENSE"},
		{"a JDBC login", env("A=jdbc:oracle:thin:scott/tiger@example.com:1521:X", "B=jdbc:oracle:thin:ann/lion@//example.com/X"), "A B"},
		{"a flag", command("sync --api-key-eu " + random), "command:web"},
		{"a line of a file", file("file:mail.env", "MODE=live\nMAIL_PASSWORD_SUPPORT=hunter4\n"), "file:mail.env"},
		{"a joined name in a file", file("file:a.json", `{"smtpPass": "hunter4"}`), "file:a.json"},
		{"a secret with the name of a salt", file("secret:salt", random), "secret:salt"},

		{"settings", env("ACCESS_TOKEN_EXPIRES_IN=15m", "PASSWORD_MIN_LEN=12", "OAUTH_TOKEN_URL=https://example.com/token"), ""},
		{"choices", env("SMTP_AUTH=cram_md5", "LLM_TOKEN_BUDGET=250k", "PASSWORD_STRENGTH=medium"), ""},
		{"names in code", file("file:a.js", `a = {"onHook": "useMyAppState1", "header": "myAppTopBar1"}`), ""},
		{"suspicions", env("CACHE_KEY="+random, "WEBHOOK_URL=https://example.com/alerts"), ""},
		{"a public key", env("RECAPTCHA_SITE_KEY=" + random), ""},
		{"a public key in a secret", file("secret:recaptcha_site_key", random), ""},
		{"the keys of a file's data", file("file:a.json", `{"key": "a-b", "storageKey": "c-d", "sig": "`+random+`"}`), ""},
		{"a package's version", file("file:package-lock.json", `{"minipass": "^5.0.0 || ^6.0.2", "fs-minipass": "3.0.3"}`), ""},
		{"a setting in a file", file("file:postgresql.conf", "port = 5432\npassword_encryption = scram-sha-256\n"), ""},

		{"a second password of its own database", env("DB_HOST=db", "DB_PASSWORD_READER=hunter4"), ""},
		{"a login of its own database", env("DB_AUTH=shop/hunter3"), ""},
		{"a JDBC login of its own database", env("A=jdbc:oracle:thin:scott/tiger@db:1521:X", "B=jdbc:oracle:thin:ann/lion@tcp://db/X"), ""},
		{"a webhook of its own", env("WEBHOOK_URL=http://web/hooks/" + random), ""},
		{"the app's own salts and keys", env("WORDPRESS_AUTH_SALT="+random, "APP_KEYS=Ab-12,Cd-34"), "[APP_KEYS] [WORDPRESS_AUTH_SALT]"},
		{"the admin of an outside host", env("LDAP_HOST=example.com", "LDAP_ADMIN_PASSWORD_EU=hunter4"), "LDAP_ADMIN_PASSWORD_EU [LDAP_HOST]"},
	} {
		t.Run(test.name, func(t *testing.T) {
			stack := shop(test.web)
			if got := describe(Find(stack, stack, nil)); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
