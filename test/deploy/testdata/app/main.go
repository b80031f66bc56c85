// Command app is the application of the tests of deploys.
//
//	app              serves HTTP on $PORT, or 8080
//	app health       asks its own /health
//	app get URL...   prints the answers
//	app write FILE   makes a file, and app read FILE fails without it
//	app shout        prints a prompt, and then all its input in capitals
//	app exit N TEXT  prints the text and exits with N
//
// CRASH=N has the server exit with N at its start, SICK=1 fails /health, and STATUS=N is the status of /. LISTEN is its address, and may name variables.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

func main() {
	port := cmp.Or(os.Getenv("PORT"), "8080")
	switch args := os.Args[1:]; {
	case len(args) == 1 && args[0] == "health":
		get("http://127.0.0.1:" + port + "/health")
	case len(args) >= 2 && args[0] == "get":
		for _, url := range args[1:] {
			get(url)
		}
	case len(args) == 2 && args[0] == "write":
		must(os.WriteFile(args[1], nil, 0o644))
	case len(args) == 2 && args[0] == "read":
		_, err := os.Stat(args[1])
		must(err)
	case len(args) == 1 && args[0] == "shout":
		fmt.Print("> ")
		input, err := io.ReadAll(os.Stdin)
		must(err)
		fmt.Print(strings.ToUpper(string(input)))
	case len(args) >= 2 && args[0] == "exit":
		fmt.Println(strings.Join(args[2:], " "))
		os.Exit(number(args[1]))
	case os.Getenv("CRASH") != "":
		fmt.Fprintln(os.Stderr, "cannot open the database")
		os.Exit(number(os.Getenv("CRASH")))
	default:
		time.Sleep(time.Duration(number(os.Getenv("START_SECONDS"))) * time.Second)
		serve(port)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func get(url string) {
	resp, err := http.Get(url)
	if err != nil {
		log.Fatal(err)
	}
	if _, _ = io.Copy(os.Stdout, resp.Body); resp.StatusCode != http.StatusOK {
		log.Fatal(resp.Status)
	}
}

func serve(port string) {
	var hangups atomic.Int64
	host, _ := os.Hostname()
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		sleep, _ := time.ParseDuration(r.FormValue("sleep"))
		time.Sleep(sleep)
		burn, _ := time.ParseDuration(r.FormValue("burn"))
		for begun := time.Now(); time.Since(begun) < burn; {
		}
		w.WriteHeader(cmp.Or(number(os.Getenv("STATUS")), http.StatusOK))
		fmt.Fprintln(w, os.Getenv("VERSION"), host)
	})
	http.HandleFunc("/health", func(w http.ResponseWriter, _ *http.Request) {
		if os.Getenv("SICK") != "" {
			http.Error(w, "sick", http.StatusServiceUnavailable)
		}
	})
	http.HandleFunc("/slot", serveSlot)
	http.HandleFunc("/headers", func(w http.ResponseWriter, r *http.Request) { _ = r.Header.Write(w) })
	http.HandleFunc("/hangups", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, hangups.Load()) })
	http.HandleFunc("/env/{name}", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, os.Getenv(r.PathValue("name"))) })
	http.Handle("/file/", http.StripPrefix("/file", http.FileServer(http.Dir("/"))))

	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGTERM)
	srv := &http.Server{Addr: os.ExpandEnv(os.Getenv("LISTEN")) + ":" + port}
	go func() {
		if err := srv.ListenAndServe(); err != http.ErrServerClosed {
			log.Fatal(err)
		}
	}()
	fmt.Println("serving", os.Getenv("VERSION"))
	for <-signals == syscall.SIGHUP {
		hangups.Add(1)
	}
	_ = srv.Shutdown(context.Background())
}
