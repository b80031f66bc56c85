// Command customers is an app for the domain in $CUSTOMER.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
)

func main() {
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "welcome to ", r.Host) })
	http.HandleFunc("/domains", func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("domain") != os.Getenv("CUSTOMER") {
			http.NotFound(w, r)
		}
	})
	log.Fatal(http.ListenAndServe(":80", nil))
}
