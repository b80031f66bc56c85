package route

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// labelsOf reads SUFFIX=VALUE between bars.
func labelsOf(text string) map[string]string {
	labels := map[string]string{"skein.routesmith": "not ours"}
	for field := range strings.SplitSeq(text, "|") {
		suffix, value, _ := strings.Cut(field, "=")
		labels[Label+suffix] = value
	}
	return labels
}

var parseCases = map[string]string{
	"=Shop.Test./api/, *.b.test:81":                     "[shop.test/api 0 false][*.b.test 81 false]",
	".10=b.test|.2.host=a.test|.2.path=/x|.2.port=8":    "[a.test/x 8 false][b.test 0 false]",
	".host=a.test|.0=b.test|.sticky=true|.0.sticky=off": "[a.test 0 true][b.test 0 false]",
	"=a.test,A.test/":                    "route a.test is given twice",
	"=https://a.test":                    "without a scheme",
	"=bücher.test":                       "xn--",
	"=a.*.test":                          "no host name",
	"=a.test:0":                          "from 1 to 65535",
	"=a.test/a/../b":                     "plain path",
	"=a.test/api/*":                      "covers everything below",
	".0.port=80":                         "add skein.routes.0.host",
	".0=a.test|.0.stiky\x1b=on":          `label skein.routes.0.stiky\x1b: unknown option`,
	"=a.test|.timeout=30":                "such as 30s",
	"=a.test|.max-body=big":              "such as 10M",
	"=a.test|.trusted-proxies=10.0.0/8":  "networks like",
	"=" + strings.Repeat("a.test,", 101): "101 routes",
}

func TestParse(t *testing.T) {
	for text, want := range parseCases {
		routes, err := Parse(labelsOf(text))
		got := fmt.Sprint(err)
		for _, r := range routes {
			got += fmt.Sprint([]any{r, r.Port, r.Sticky})
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

// The name of a route is an address of the same route.
func FuzzParse(f *testing.F) {
	for text := range parseCases {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, r := range Of(labelsOf(text)) {
			if again := Of(map[string]string{Label: r.String()}); len(again) != 1 || !again[0].Same(r) {
				t.Errorf("%q is read as %q", r, again)
			}
		}
	})
}

func TestQuantile(t *testing.T) {
	var earlier, now Counters
	earlier.Latency.Observe(time.Hour)
	for i := range 1000 {
		now.Latency.Observe(time.Duration(i) * time.Millisecond)
	}
	for _, q := range []float64{0.1, 0.5, 0.95, 1} {
		if got := now.Add(earlier).Sub(earlier).Latency.Quantile(q).Seconds(); got < 0.95*q || got > 1.05*q {
			t.Errorf("quantile %v is %v s", q, got)
		}
	}
}
