package route

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/textproto"
	"strings"
	"testing"
)

func TestResponseHeaders(t *testing.T) {
	type labels = map[string]string
	const all, first = Label + "." + HeaderOption, Label + ".0." + HeaderOption

	many := labels{}
	for i := range maxResponseHeaders + 1 {
		many[fmt.Sprint(all, "X-", i)] = "1"
	}

	tests := []struct {
		name   string
		labels labels
		want   string // in the error, or in the headers of both routes
	}{
		{"punctuation", labels{first + "x-a": ` a=("b"), c; 'd' `}, `map[X-A:a=("b"), c; 'd'] map[]`},
		{"one route overrides all", labels{all + "A": "1", all + "B": "true", first + "a": ""}, "map[A: B:true] map[A:1 B:true]"},
		{"two spellings", labels{first + "X-A": "1", first + "x-a": "1"}, "the same header"},
		{"a line break", labels{all + "A": "1\r\nB: 2"}, "line breaks"},
		{"a line break at the end", labels{all + "A": "1\n"}, `">-"`},
		{"a control character", labels{all + "A": "\x7f"}, "control characters"},
		{"no name", labels{all: "1"}, "no header name"},
		{"a value in place of a map", labels{Key(0, "response-headers"): "X-A: 1"}, "each header needs"},
		{"the same for all routes", labels{Label + ".response-headers": "X-A: 1"}, "each header needs"},
		{"a colon in the name", labels{all + "A:": "1"}, "no header name"},
		{"framing", labels{all + "content-length": "1"}, "the real Content-Length"},
		{"framing removed", labels{all + "Sec-WebSocket-Accept": ""}, "leave it out"},
		{"cookies", labels{all + "Set-Cookie": ""}, "sticky sessions"},
		{"vary", labels{all + "Vary": "Origin"}, "caches"},
		{"location", labels{all + "Location": "/"}, "option redirect"},
		{"basic auth", labels{all + "WWW-Authenticate": ""}, "option password"},
		{"too many", many, "a route may have"},
		{"too long", labels{all + "A": strings.Repeat("a", maxHeaderBytes)}, "a route may have"},
		{"too long together", labels{Label: "c.test,d.test,e.test", all + "A": strings.Repeat("a", maxHeaderBytes-1)}, "of all routes"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			maps.Copy(test.labels, labels{Key(0, "host"): "a.test", Key(1, "host"): "b.test"})
			routes, err := Parse(test.labels)

			got := fmt.Sprint(err)
			if err == nil {
				got = fmt.Sprint(routes[0].ResponseHeaders, routes[1].ResponseHeaders)
			}
			if !strings.Contains(got, test.want) {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

// An accepted header passes the mesh table unchanged, and a client reads it as exactly that header.
func FuzzResponseHeader(f *testing.F) {
	f.Add("content-security-policy", `default-src 'self'; a=("b"), c`)
	f.Add("A", "1\r\nB: 2")
	f.Add("A", "\xff")
	f.Fuzz(func(t *testing.T, name, value string) {
		routes, err := Parse(map[string]string{Key(0, "host"): "a.test", Key(0, HeaderOption+name): value})
		if err != nil {
			return
		}

		var received Route
		stored, _ := json.Marshal(routes[0])
		if err := json.Unmarshal(stored, &received); err != nil {
			t.Fatal(err)
		}
		var wire bytes.Buffer
		for name, value := range received.ResponseHeaders {
			fmt.Fprintf(&wire, "%s: %s\r\n\r\n", name, value)
		}

		read, err := textproto.NewReader(bufio.NewReader(&wire)).ReadMIMEHeader()
		if err != nil || len(read) != 1 || read.Get(name) != strings.TrimSpace(value) {
			t.Errorf("got %q, %v", read, err)
		}
	})
}
