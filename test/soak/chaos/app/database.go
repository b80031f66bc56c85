package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"sync"
	"time"
)

const rowsFile = "/data/rows"

// databaseHandler keeps one row a line in a file. Like a real database, it acknowledges a row only after a sync.
func databaseHandler() http.Handler {
	file, err := os.OpenFile(rowsFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must(err)

	mux := http.NewServeMux()
	mux.HandleFunc("POST /rows/{id}", func(w http.ResponseWriter, r *http.Request) {
		// The newline comes first, so that a torn row cannot spoil the next one.
		_, err := fmt.Fprint(file, "\n"+r.PathValue("id"))
		if err == nil {
			err = file.Sync()
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("GET /rows", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, rowsFile)
	})

	var heartbeats sync.Map
	mux.HandleFunc("PUT /heartbeats/{role}", func(_ http.ResponseWriter, r *http.Request) {
		heartbeats.Store(r.PathValue("role"), time.Now())
	})
	mux.HandleFunc("GET /heartbeats/{role}", func(w http.ResponseWriter, r *http.Request) {
		last, _ := heartbeats.Load(r.PathValue("role"))
		_ = json.NewEncoder(w).Encode(last) // The client asks again.
	})
	return mux
}
