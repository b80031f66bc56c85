// Command app is a web server that its environment can make fail.
//
//	app          serves on $LISTEN or :8080, after it has waited for $DELAY, taken $MIB of memory and written the file $WRITE
//	app get URL  fails unless the answer is 200
//	app fill     takes all of its disk
//	app done     ends at once
package main

import (
	"bytes"
	"cmp"
	"fmt"
	"log"
	"net/http"
	"os"
	"strconv"
	"syscall"
	"time"
)

func main() {
	switch append(os.Args, "")[1] {
	case "":
		serve()
	case "get":
		resp, err := (&http.Client{Timeout: 5 * time.Second}).Get(os.Args[2])
		if must(err); resp.StatusCode != http.StatusOK {
			log.Fatal(resp.Status)
		}
	case "fill":
		f, err := os.Create("/filler")
		must(err)
		for at := int64(0); at < 1<<30 && syscall.Fallocate(int(f.Fd()), 0, at, 1<<20) == nil; {
			at += 1 << 20
		}
	case "done":
	default:
		log.Fatal("unknown argument ", os.Args[1])
	}
}

func serve() {
	delay, _ := time.ParseDuration(os.Getenv("DELAY"))
	time.Sleep(delay)
	mib, _ := strconv.Atoi(os.Getenv("MIB"))
	held := bytes.Repeat([]byte{1}, mib<<20)
	if path := os.Getenv("WRITE"); path != "" {
		must(os.WriteFile(path, nil, 0o600))
	}
	must(http.ListenAndServe(cmp.Or(os.Getenv("LISTEN"), ":8080"), http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, len(held)) })))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
