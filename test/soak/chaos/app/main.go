// Command app is every service of the stacks that "chaos rollouts" deploys. The variable ROLE says which one.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"skein/test/soak/chaos/rules"
)

const (
	lateCrashDelay = 2 * time.Second // well within the monitor time of the stacks
	workerStopTime = 7 * time.Second // longer than the 5 s for which "service scale" watches in any case
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	behavior := rules.Behavior(os.Getenv("BEHAVIOR"))
	crash := func() { log.Fatal("this version crashes on purpose") }
	switch behavior {
	case rules.Crashes:
		crash()
	case rules.CrashesLate:
		time.AfterFunc(lateCrashDelay, crash)
	}

	switch role := os.Getenv("ROLE"); role {
	case "web":
		serve(ctx, withSickness(webHandler(behavior)))
	case "database":
		serve(ctx, databaseHandler())
	case "worker":
		work(ctx)
	case "cron":
		must(sendHeartbeat(ctx, role))
	case "hog":
		hogMemory(ctx)
	case "strain":
		strain(ctx)
	case "idle":
		<-ctx.Done()
	default:
		log.Fatalf("there is no role %q", role)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// serve answers requests until ctx ends, and then finishes those that are open.
func serve(ctx context.Context, handler http.Handler) {
	server := &http.Server{Addr: ":8080", Handler: handler}
	go func() {
		if err := server.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	<-ctx.Done()
	must(server.Shutdown(context.Background()))
}

func webHandler(behavior rules.Behavior) http.Handler {
	var secret []byte
	if file := os.Getenv("SECRET_FILE"); file != "" {
		var err error
		secret, err = os.ReadFile(file)
		must(err)
	}
	answer := rules.Answer{Version: os.Getenv("VERSION"), Secret: string(secret), Variables: os.Getenv("VARIABLES")}

	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		if behavior == rules.AnswersErrors {
			w.WriteHeader(http.StatusInternalServerError)
		}
		_ = json.NewEncoder(w).Encode(answer) // The client counts an answer that it did not get.
	})
	// This request lasts until its client hangs up.
	mux.HandleFunc("/hold", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, "holding")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	return mux
}

// work sends heartbeats, and is slow to stop, like a worker that finishes its job first.
func work(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			time.Sleep(workerStopTime)
			return
		case <-time.After(time.Second):
			if err := sendHeartbeat(ctx, "worker"); err != nil {
				log.Print(err)
			}
		}
	}
}

// sendHeartbeat shows that a service without a port runs, and reaches the database by its name.
func sendHeartbeat(ctx context.Context, role string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://db:8080/heartbeats/"+role, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
