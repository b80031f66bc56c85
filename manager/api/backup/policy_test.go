package backup

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestPolicies(t *testing.T) {
	for labels, want := range map[string]string{
		"v.to=t":                           "[{v t @daily  30d 2s [] []  [] 5m0s}]",
		"a.b.to=t a.b.keep=7 a.b.dump=x":   "[{a.b t @daily  7 2s [/bin/sh -c x] []  [] 5m0s}]",
		`v.to=t v.check=["x"] v.keep=36h`:  "36h0m0s 2s [] []  [x]",
		"v.to=t v.schedule=off":            "{v t off ",
		"v.keep=7":                         "names no target",
		"v=t":                              "unknown option",
		"v.to=a/b":                         "want a name",
		"v.to=t v.kep=7":                   "unknown option",
		"v.to=t v.keep=0":                  "want an age",
		"v.to=t v.keep=-1d":                "want an age",
		"v.to=t v.freeze=2":                "want a duration",
		"v.to=t v.dump=[]":                 "not empty",
		"v.to=t v.dump=x v.check=y":        "would never run",
		"v.to=t v.dump=true v.check=y":     "[/bin/sh -c y]",
		"v.to=t v.dump=false":              "takes true or a command",
		"v.dump=true":                      "names no target",
		"v.to=t v.schedule=":               "label skein.backup.v.schedule: ",
		"v.to=t v.verify=often":            "label skein.backup.v.verify: ",
		"v.to=t v.timezone=Europe/Nowhere": "Nowhere",
	} {
		set := map[string]string{"other": "x"}
		for label := range strings.FieldsSeq(labels) {
			key, value, _ := strings.Cut(label, "=")
			set[Label+"."+key] = value
		}
		if got := fmt.Sprint(Policies(set)); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", labels, got, want)
		}
	}
}

// Names are stored: these must be read for ever.
var storedNames = map[string]Name{
	"skein-20260501T140000.250Z.backup":                                  {Kind: Cluster, Time: may},
	"skein-20260501T140000.250Z-c1.backup":                               {Kind: Cluster, Time: may, Cluster: "c1"},
	"volume-shop_pg-2@db-1.lan-20260501T140000.250Z-c1.tar.zst.age":      {Kind: Volume, Subject: "shop_pg-2", Host: "db-1.lan", Time: may, Cluster: "c1"},
	"dump-pg@a-20260501T140000.250Z-c1.zst.age":                          {Kind: Dump, Subject: "pg", Host: "a", Time: may, Cluster: "c1"},
	"volume-pg@a-20260501T140000.250Z-c1_0a1b2c3d_40960_2_7.tar.zst.age": {Kind: Volume, Subject: "pg", Host: "a", Time: may, Cluster: "c1", Facts: Facts{"0a1b2c3d", 40960, 2, 7}},
	"dump-pg@a-20260501T140000.250Z-c1_0a1b2c3d_x_1_7.zst.age":           {Kind: Dump, Subject: "pg", Host: "a", Time: may, Cluster: "c1", Facts: Facts{"0a1b2c3d", -1, 1, 7}},
	"verified-pg@a-20260501T140000.250Z-c1_healthy.age":                  {Kind: Verified, Subject: "pg", Host: "a", Time: may, Cluster: "c1", Proof: "healthy"},
	"image-" + strings.Repeat("a", 64) + "-c1.tar.age":                   {Kind: Image, Subject: strings.Repeat("a", 64), Cluster: "c1"},
}

var may = time.Date(2026, 5, 1, 14, 0, 0, 250e6, time.UTC)

func TestNames(t *testing.T) {
	for file, want := range storedNames {
		for _, text := range []string{file, want.String()} {
			if got, ok := ParseName(text); !ok || got != want || got.File() != file || !strings.HasPrefix(text, got.Prefix()) {
				t.Errorf("%s is %#v, %v", text, got, ok)
			}
		}
		if _, ok := ParseName(file + ".part"); ok {
			t.Errorf("a part of %s counts as a backup", file)
		}
	}
}

func FuzzParseName(f *testing.F) {
	for file := range storedNames {
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if n, ok := ParseName(text); ok && strings.ContainsAny(n.File(), "/\n") {
			t.Errorf("%q leaves its folder", n.File())
		}
	})
}
