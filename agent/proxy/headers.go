package proxy

import "net/http"

// This file applies a route's response-headers. Type response calls it as the final header leaves, whoever has made the response.

func (x *exchange) editResponseHeader(status int) {
	isInterim := status < http.StatusOK && status != http.StatusSwitchingProtocols
	if isInterim {
		return
	}

	header := x.response.Header()
	if status == http.StatusSwitchingProtocols && x.answer != nil {
		header = x.answer.Header // httputil copies it only after it has taken the connection over
	}

	for name, value := range x.to.ResponseHeaders {
		switch {
		case status >= http.StatusBadRequest && isKeptOnErrors(name):
		case value == "":
			header[name] = nil // without the key, the server would add its own Date and Content-Type
		default:
			header[name] = []string{value}
		}
	}
}

// isKeptOnErrors reports whether a header is meant for the route's content. On an error page it would keep a short outage in caches
// for a year, or make the page unreadable.
func isKeptOnErrors(name string) bool {
	switch name {
	case "Cache-Control", "Cdn-Cache-Control", "Surrogate-Control", "Expires", "Content-Type", "Content-Disposition":
		return true
	}
	return false
}
