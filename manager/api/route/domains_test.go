package route

import (
	"fmt"
	"strings"
	"testing"
)

func TestAnyHostLabels(t *testing.T) {
	for text, want := range map[string]string{
		"=*:8080,a.test .ask=/check":      "<nil>",
		"=* .https=off":                   "<nil>",
		"=*":                              "add the option ask",
		"=*/api .ask=/check":              "takes no path",
		"=a.test .ask=/check":             "for the host * only",
		".0=* .0.ask=/a .1=b .1.ask=/b":   "for the host * only",
		"=* .ask=http://other.test/check": "want a plain path",
		"=* .ask=/check?a":                "want a plain path",
		"=*.* .ask=/check":                "no host name",
	} {
		labels := map[string]string{}
		for field := range strings.FieldsSeq(text) {
			key, value, _ := strings.Cut(field, "=")
			labels[Label+key] = value
		}
		if _, err := Parse(labels); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func TestIsDomain(t *testing.T) {
	for name, want := range map[string]bool{
		"a.test": true, "1.xn--p1ai": true, "": false, "*": false, "*.a.test": false, "localhost": false, "192.0.2.1": false, "::1": false,
		"a..test": false, "A.test": false, "a.test&admin=1": false, "a/b.test": false, strings.Repeat("a.", 130) + "test": false,
	} {
		if IsDomain(name) != want {
			t.Errorf("%q: want %t", name, want)
		}
	}
}
