package rotation

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	for text, want := range map[string]string{
		"secrets.on-change=signal secrets.signal=SIGUSR1 configs.on-change=file secrets.version.a.b=3": "<nil>",

		"secrets=file":                                 "unknown",
		"configs.onchange=file":                        `"on-change"?`,
		"secrets.on-change=reload":                     "want restart",
		"secrets.on-change=signal secrets.signal=KILL": "want HUP",
		"secrets.on-change=signal configs.signal=HUP":  "needs skein.configs.on-change=signal",
		"secrets.version.pw=0":                         "want a number",
	} {
		labels := map[string]string{}
		for _, l := range strings.Fields(text) {
			key, value, _ := strings.Cut(l, "=")
			labels["skein."+key] = value
		}
		if got := fmt.Sprint(Check(labels)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestKeys(t *testing.T) {
	for key, inPlace := range map[string]bool{"id": false, "id@7": false, "id@next-run": false, "id@file": true, "id@SIGHUP": true} {
		if r := ParseKey(key); r.Key() != key || r.ID != "id" || r.InPlace() != inPlace {
			t.Errorf("%s: %+v", key, r)
		}
	}
}
