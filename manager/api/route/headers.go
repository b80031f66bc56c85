// This file reads the option response-headers. Each header is a label of its own, so that no value needs quoting.

package route

import (
	"errors"
	"fmt"
	"maps"
	"net/textproto"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"skein/manager/api/setting"
)

// HeaderOption is followed by the name of a response header.
const HeaderOption = "response-headers."

const (
	maxResponseHeaders    = 64       // of one route
	maxHeaderBytes        = 16 << 10 // of one route
	maxServiceHeaderBytes = 64 << 10 // of all routes together
)

var headerName = regexp.MustCompile(`^[\w-]+$`)

// HeaderOf returns the canonical name of the response header that a label sets or removes.
func HeaderOf(label string) (name string, isHeader bool) {
	_, option := SplitLabel(label)
	name, isHeader = strings.CutPrefix(option, HeaderOption)
	if !isHeader || !IsLabel(label) {
		return "", false
	}
	return textproto.CanonicalMIMEHeaderKey(name), true
}

func (r *Route) setResponseHeader(name, value string) error {
	name = textproto.CanonicalMIMEHeaderKey(name)
	if err := checkHeaderName(name); err != nil {
		return err
	}
	if !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl) {
		return errors.New(`a header cannot hold line breaks or control characters: write one line of text, or fold it with ">-" in YAML`)
	}

	// The map that the route has so far may be the one that all routes start from.
	headers := map[string]string{}
	maps.Copy(headers, r.ResponseHeaders)
	headers[name] = strings.TrimSpace(value)
	r.ResponseHeaders = headers

	if len(headers) > maxResponseHeaders || r.headerBytes() > maxHeaderBytes {
		return fmt.Errorf("a route may have %d response headers with %d bytes in all: set the rest in the app", maxResponseHeaders, maxHeaderBytes)
	}
	return nil
}

func checkHeaderName(name string) error {
	if !headerName.MatchString(name) {
		return fmt.Errorf("%.100q is no header name: want letters, digits, dashes and underscores, as in X-Frame-Options", name)
	}

	switch name {
	case "Connection", "Content-Encoding", "Content-Length", "Content-Range", "Keep-Alive", "Proxy-Connection", "Te", "Trailer",
		"Transfer-Encoding", "Upgrade", "Sec-Websocket-Accept", "Sec-Websocket-Extensions", "Sec-Websocket-Protocol",
		"Grpc-Encoding", "Grpc-Status":
		return fmt.Errorf("clients need the real %s to read a response: leave it out", name)
	case "Set-Cookie":
		return errors.New("replacing Set-Cookie would break logins and sticky sessions: set cookies in the app")
	case "Vary":
		return errors.New("replacing Vary would let caches serve compressed or personal responses to the wrong clients: set it in the app")
	case "Location":
		return errors.New("replacing Location would break every redirect: use the option redirect")
	case "Www-Authenticate":
		return errors.New("replacing WWW-Authenticate would break basic auth: use the option password, or set it in the app")
	case NoSuchTaskHeader:
		return fmt.Errorf("%s is Skein's own header: leave it out", name)
	}
	return nil
}

func (r *Route) headerBytes() (total int) {
	for name, value := range r.ResponseHeaders {
		total += len(name) + len(value)
	}
	return total
}

// checkHeaderSpellings refuses two labels for one header, unless one is of all routes and the other overrides it for one route.
func checkHeaderSpellings(labels []string) error {
	type header struct {
		route int
		name  string
	}
	seen := map[header]string{}

	for _, label := range labels {
		name, isHeader := HeaderOf(label)
		if !isHeader {
			continue
		}

		number, _ := SplitLabel(label)
		if other, twice := seen[header{number, name}]; twice {
			return setting.Errorf(label, "%.200q is the same header, since case does not count: keep one", other)
		}
		seen[header{number, name}] = label
	}
	return nil
}

func checkServiceHeaderBytes(routes []Route) error {
	total := 0
	for i := range routes {
		total += routes[i].headerBytes()
	}

	if total > maxServiceHeaderBytes {
		return fmt.Errorf("the response headers of all routes have %d bytes, the limit is %d: set the long ones in the app", total, maxServiceHeaderBytes)
	}
	return nil
}
