package telemetry

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestSpanReachesTheCollectorInTheClientsTrace(t *testing.T) {
	got := make(chan string, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		got <- string(b)
	}))
	defer collector.Close()
	for name, value := range map[string]string{
		"EXPORTER_OTLP_TRACES_ENDPOINT": collector.URL, "EXPORTER_OTLP_TRACES_PROTOCOL": "http/protobuf", "BSP_SCHEDULE_DELAY": "1", "SERVICE_NAME": "renamed", "TRACES_EXPORTER": "", "SDK_DISABLED": "",
	} {
		t.Setenv("OTEL_"+name, value)
	}
	defer StartTracing(t.Context(), "node", "1", slog.Default())()
	r := httptest.NewRequest(http.MethodPost, "/build?buildargs=password", nil)
	r.Header.Set("Traceparent", "00-"+strings.Repeat("61", 16)+"-0000000000000001-01")
	TraceHandler(http.NotFoundHandler(), func(*http.Request) string { return "the route" }).ServeHTTP(httptest.NewRecorder(), r)
	span := <-got
	for text, want := range map[string]bool{"the route": true, "renamed": true, strings.Repeat("\x61", 16): true, "password": false} {
		if strings.Contains(span, text) != want {
			t.Errorf("%q in the span: want %v\n%q", text, want, span)
		}
	}
	if t.Setenv("OTEL_TRACES_EXPORTER", "none"); enabled() {
		t.Error("enabled with the exporter none")
	}
}
