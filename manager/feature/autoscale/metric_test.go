package autoscale

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/manager/feature/outbound"
	"skein/manager/store/storetest"
)

func FuzzParseMetric(f *testing.F) {
	for _, c := range []struct{ body, field, want string }{
		{"\ufeff12.5\r\n", "", "12.5 <nil>"},
		{`{"data":{"result":[{"value":[1,"42"]}]}}`, "data.result.0.value.1", "42 <nil>"},
		{`{"result":[]}`, "result.0", `no field "0"`},
		{`{"a":1}`, "", "no number"}, {`"NaN"`, "", "no number"}, {`-1`, "", "no number"}, {"\xff\xfe1\x00", "", "1 <nil>"}, {"1\x00", "", "UTF-8"},
	} {
		f.Add(c.body, c.field)
		if got := fmt.Sprint(parseMetric([]byte(c.body), c.field)); !strings.Contains(got, c.want) {
			f.Errorf("%q of %q: %s, want %s", c.field, c.body, got, c.want)
		}
	}
	f.Fuzz(func(t *testing.T, body, field string) {
		if n, _ := parseMetric([]byte(body), field); roundUp(n) < 0 {
			t.Error(n)
		}
	})
}

func TestInternalMetricNeedsPermission(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, 7) }))
	defer srv.Close()
	for want, labels := range map[string]map[string]string{"internal address": nil, "7 <nil>": {api.LabelOutboundAllow: "127.0.0.1"}} {
		if got := fmt.Sprint(fetchMetric(t.Context(), outbound.Client(storetest.NewCluster(t, labels)), load.Metric{URL: srv.URL})); !strings.Contains(got, want) {
			t.Errorf("with %v: %s, want %s", labels, got, want)
		}
	}
}
