// Command page answers every request on port 8080 with 1 KiB, and /address with the address at which it was reached.
package main

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"
)

func main() {
	page := bytes.Repeat([]byte("x"), 1024)
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "text/plain")
		if r.URL.Path == "/address" {
			fmt.Fprint(w, r.Context().Value(http.LocalAddrContextKey))
			return
		}
		_, _ = w.Write(page)
	})))
}
