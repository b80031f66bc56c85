package backup

import (
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestPathsInNames(t *testing.T) {
	for name, want := range map[string]string{
		"shop_pg.2e":        "shop_pg.2e",
		"/srv/shop/uploads": "_srv_shop_uploads",
		"/srv/shop_uploads": "_srv_shop.5fuploads",
		"/a b,c@d/.é-":      "_a.20b.2cc.40d_.2e.c3.a9-",
	} {
		if got := EscapeSubject(name); got != want || unescapeSubject(got) != name {
			t.Errorf("%q is written as %q and read as %q, want %q", name, got, unescapeSubject(got), want)
		}
	}
}

func FuzzPathsInNames(f *testing.F) {
	for _, text := range []string{"srv/shop", "a_b.c%2f\n\xff", "a.2F", strings.Repeat("x", maxPathInName-1), strings.Repeat("é/", 2000)} {
		f.Add(text)
	}
	safe := regexp.MustCompile(`^[\w.@-]{1,255}$`)
	f.Fuzz(func(t *testing.T, text string) {
		if again := EscapeSubject(unescapeSubject("_" + text)); again != "_"+text {
			t.Errorf("a file with the subject _%s would be looked for as %s", text, again)
		}
		name := Name{Kind: Volume, Subject: "/" + text, Host: strings.Repeat("h", maxHost), Time: time.Unix(1e9, 0), Cluster: strings.Repeat("c", 25),
			Facts: Facts{Identity: "0123abcd", Unpacked: 1 << 50, Members: 100, Revision: 1e6}}
		read, ok := ParseName(name.File())
		if !ok || !safe.MatchString(name.File()) || read.File() != name.File() || read.Facts != name.Facts {
			t.Fatalf("%q is read as %+v", name.File(), read)
		}
		if read.Subject != name.Subject && !IsAbbreviated(read.Subject) {
			t.Errorf("%q came back as %q", name.Subject, read.Subject)
		}
		if EscapeSubject("/a"+text) == EscapeSubject("/b"+text) {
			t.Errorf("two paths that end with %q have one name", text)
		}
	})
}

func TestSettingsForAStack(t *testing.T) {
	for _, row := range []struct{ written, stored Settings }{
		{Settings{"to": "nas", "zone": "UTC", "keep": "1.5d"}, Settings{"to": "nas", "timezone": "UTC", "keep": "36h"}},
		{SettingsOff(), SettingsOff()},
		{Settings{"keep": "3"}, nil},
		{Settings{"to": "nas", "enabled": "off"}, nil},
		{Settings{"to": "nas", "dump": "pg_dump"}, nil},
		{Settings{"to": "nas", "other.to": "nas"}, nil},
		{Settings{"to": "nas", "schedule": "nightly"}, nil},
	} {
		if got, err := row.written.ForStack(); !maps.Equal(got, row.stored) || (err == nil) != (row.stored != nil) {
			t.Errorf("%v: got %v, %v, want %v", row.written, got, err, row.stored)
		}
	}
}
