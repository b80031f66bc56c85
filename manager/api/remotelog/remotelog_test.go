package remotelog

import (
	"fmt"
	"strings"
	"testing"
)

func TestSplit(t *testing.T) {
	for text, want := range map[string]string{
		"syslog cache-max-size=1m tag=x cache-disabled=1":          "map[max-size:1m] map[tag:x] <nil>",
		"fluentd fluentd-address=logs":                             "{tcp logs:24224 false}",
		"syslog syslog-address=tcp+tls://[::1]":                    "{tcp [::1]:514 true}",
		"syslog syslog-address=http://logs":                        "want PROTOCOL",
		"syslog syslog-address=unix://relative":                    "want PROTOCOL",
		"syslog syslog-facility=24":                                "want a facility",
		"syslog syslog-tls-cert=/c":                                "does not apply",
		"journald syslog-format=rfc5424":                           "unknown log opt 'syslog-format' for journald",
		"fluentd fluentd-buffer-limit=1":                           "set cache-max-size",
		"gelf":                                                     "gelf-address is a required",
		"gelf gelf-address=udp://logs":                             "want PROTOCOL",
		"gelf gelf-address=udp://logs:1 gelf-compression-level=10": "want -1 to 9",
	} {
		words, opts := strings.Fields(text), map[string]string{}
		for _, kv := range words[1:] {
			k, v, _ := strings.Cut(kv, "=")
			opts[k] = v
		}
		addr, _ := ParseAddress(words[0], opts)
		if got := fmt.Sprint(Split(words[0], opts)) + fmt.Sprint(addr); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}
