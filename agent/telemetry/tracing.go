// This file sends OpenTelemetry traces to the collector that the standard OTEL_ variables name. Without one it wraps and starts nothing.

package telemetry

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"
)

const flushWait = 2 * time.Second

func enabled() bool {
	exporter := os.Getenv("OTEL_TRACES_EXPORTER")
	return !strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") && (exporter == "otlp" || exporter == "" && setting("ENDPOINT") != "")
}

func setting(name string) string {
	return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), os.Getenv("OTEL_EXPORTER_OTLP_"+name))
}

// StartTracing sets the process's tracer provider, which the libraries for images and builds use too. Stop sends what is left. Failures are only
// logged: the variables may be meant for other programs.
func StartTracing(ctx context.Context, hostname, version string, log *slog.Logger) (stop func()) {
	if !enabled() {
		return func() {}
	}
	exporter, err := newExporter(ctx)
	if err != nil {
		log.Warn("no traces are sent", "err", err)
		return func() {}
	}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("cannot send traces", "err", err) }))
	own := resource.NewSchemaless(attribute.String("service.name", "skein"), attribute.String("service.version", version), attribute.String("host.name", hostname))
	own, _ = resource.Merge(own, resource.Environment()) // fails only for two schemas
	provider := trace.NewTracerProvider(trace.WithSpanProcessor(queryEraser{}), trace.WithBatcher(exporter), trace.WithResource(own))
	otel.SetTracerProvider(provider)
	otel.SetTextMapPropagator(propagation.TraceContext{})
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), flushWait)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			otel.Handle(err)
		}
	}
}

// queryEraser keeps the queries of requests out of spans, since they hold build arguments and other credentials.
type queryEraser struct{}

const queryKey attribute.Key = "url.query"

func (queryEraser) OnStart(_ context.Context, span trace.ReadWriteSpan) {
	if slices.ContainsFunc(span.Attributes(), func(a attribute.KeyValue) bool { return a.Key == queryKey }) {
		span.SetAttributes(queryKey.String(""))
	}
}

func (queryEraser) OnEnd(trace.ReadOnlySpan)         {}
func (queryEraser) ForceFlush(context.Context) error { return nil }
func (queryEraser) Shutdown(context.Context) error   { return nil }

func newExporter(ctx context.Context) (trace.SpanExporter, error) {
	switch protocol := setting("PROTOCOL"); protocol {
	case "", "http/protobuf":
		return otlptracehttp.New(ctx)
	case "grpc":
		return otlptracegrpc.New(ctx)
	default:
		return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_PROTOCOL=%q: want http/protobuf or grpc", protocol)
	}
}

// TraceHandler makes a span of each request, in the trace of its client.
func TraceHandler(h http.Handler, name func(*http.Request) string) http.Handler {
	if !enabled() {
		return h
	}
	return otelhttp.NewHandler(h, "", otelhttp.WithSpanNameFormatter(func(_ string, r *http.Request) string { return name(r) }))
}

// TraceServerOption traces the calls that a manager answers for users.
func TraceServerOption() grpc.ServerOption {
	if !enabled() {
		return grpc.EmptyServerOption{}
	}
	return grpc.StatsHandler(otelgrpc.NewServerHandler(otelgrpc.WithFilter(forUser)))
}

// TraceDialOption carries the traces of such calls to the leader.
func TraceDialOption() grpc.DialOption {
	if !enabled() {
		return grpc.EmptyDialOption{}
	}
	return grpc.WithStatsHandler(otelgrpc.NewClientHandler(otelgrpc.WithFilter(forUser)))
}

// forUser leaves out sessions and reports, which never cease.
func forUser(call *stats.RPCTagInfo) bool {
	return strings.Contains(call.FullMethodName, ".Control/") || strings.Contains(call.FullMethodName, ".Features/")
}
