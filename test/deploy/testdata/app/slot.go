package main

import (
	"fmt"
	"net/http"
	"os"
)

// serveSlot answers with $SLOT. The replica that ?fail= or $FAILING_SLOT names answers with 500, and the one that ?hang= names never
// ends its answer.
func serveSlot(w http.ResponseWriter, r *http.Request) {
	slot := os.Getenv("SLOT")
	switch slot {
	case r.FormValue("fail"), os.Getenv("FAILING_SLOT"):
		w.WriteHeader(http.StatusInternalServerError)
	case r.FormValue("hang"):
		w.WriteHeader(http.StatusAccepted)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}
	fmt.Fprint(w, slot)
}
