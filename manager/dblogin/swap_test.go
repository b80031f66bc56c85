package dblogin

import (
	"cmp"
	"testing"
)

func TestCarry(t *testing.T) {
	tests := []struct {
		name             string
		former, accepted string
		earlier, later   string
		want             string // "": the earlier text
	}{
		{name: "a whole value", former: "old", accepted: "new", earlier: "PASS=old", later: "PASS=new", want: "PASS=new"},
		{name: "a place that has not changed", former: "old", accepted: "new", earlier: "REDIS_PASS=old", later: "REDIS_PASS=old"},
		{name: "a place with a third value", former: "old", accepted: "new", earlier: "PASS=other", later: "PASS=new"},
		{
			name: "the rest of a URL goes back", former: "postgres", accepted: "s3cret",
			earlier: "URL=postgres://postgres:postgres@db/postgres", later: "URL=postgres://postgres:s3cret@pool/postgres?bad=1",
			want: "URL=postgres://postgres:s3cret@db/postgres",
		},
		{name: "escaped only now", former: "old", accepted: "p@ss/1", earlier: "pg://u:old@db", later: "pg://u:p%40ss%2F1@db", want: "pg://u:p%40ss%2F1@db"},
		{name: "escaped only then", former: "p@ss", accepted: "new", earlier: "pg://u:p%40ss@db", later: "pg://u:new@db", want: "pg://u:new@db"},
		{name: "joined to a flag", former: "old", accepted: "new", earlier: "mysql -pold shop", later: "mysql -pnew other", want: "mysql -pnew shop"},
		{
			name: "the user has the same name", former: "shop", accepted: "new",
			earlier: "run --user shop --password shop x", later: "run --user shop --password new x", want: "run --user shop --password new x",
		},
		{name: "the former value begins the accepted one", former: "pass", accepted: "pass-2", earlier: "PASS=pass-2", later: "PASS=pass-2"},
		{name: "and is replaced only once", former: "pass", accepted: "pass-2", earlier: "PASS=pass", later: "PASS=pass-2", want: "PASS=pass-2"},
		{name: "the former value begins a word", former: "old", accepted: "new", earlier: "AGE=older", later: "AGE=newer"},
		{name: "an empty text", former: "old", accepted: "new", later: "new"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := swap{part: passwordPart, accepted: test.accepted, former: []string{test.former}}

			if got, want := s.carry(test.earlier, test.later), cmp.Or(test.want, test.earlier); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestCarryAlone(t *testing.T) {
	tests := []struct {
		name        string
		part        part
		entry, want string
	}{
		{name: "a credential", part: passwordPart, entry: "DB_PASSWORD=postgres", want: "DB_PASSWORD=n@w"},
		{name: "a URL", part: passwordPart, entry: "URL=postgres://postgres:postgres@db/postgres", want: "URL=postgres://postgres:n%40w@db/postgres"},
		{name: "a host with the same name", part: passwordPart, entry: "DB_HOST=postgres", want: "DB_HOST=postgres"},
		{name: "a user is too common a word", part: userPart, entry: "DB_PASSWORD=postgres", want: "DB_PASSWORD=postgres"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := swap{part: test.part, accepted: "n@w", former: []string{"postgres"}}

			if got := s.carryAlone(test.entry); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
