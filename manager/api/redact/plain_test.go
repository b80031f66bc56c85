package redact

import "testing"

func TestPlainWordsStayInLogs(t *testing.T) {
	for _, test := range []struct {
		name, variable, value string
		isShown               bool
	}{
		{"a word", "NODE_ENV", "production", true},
		{"a word in capitals", "LEVEL", "WARNING", true},
		{"a number", "MAX_BYTES", "1048576", true},
		{"an address", "BIND", "127.0.0.1:5432", true},
		{"a host", "DB_HOST", "db.example.com", true},
		{"a word under the name of a credential", "DB_PASSWORD", "postgres", false},
		{"a number under the name of a credential", "API_KEY", "12345678", false},
		{"mixed cases", "PEPPER", "qWkzPLmv", false},
		{"letters and digits", "PEPPER", "hunter22", false},
		{"many letters", "PEPPER", "correcthorsestaple", false},
		{"many digits", "CARD", "4242424242424242", false},
		{"a URL", "MAILER", "https://mail.test/k/81kd02", false},
		{"the form of a host under another name", "PEPPER", "a81.kd02", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			values := &Values{}
			values.AddVariables(map[string]string{test.variable: test.value})

			want := "no " + Hidden + " here"
			if test.isShown {
				want = "no " + test.value + " here"
			}
			if got := values.Text("no " + test.value + " here"); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestAPlainWordThatAnEarlierReleaseRemembered(t *testing.T) {
	values := &Values{}
	values.AddVariables(map[string]string{"NODE_ENV": "production"})
	values.AddEarlier([]string{"production", "sunshine"})

	if got := values.Text("production sunshine"); got != "production (hidden)" {
		t.Errorf("got %q", got)
	}
}
