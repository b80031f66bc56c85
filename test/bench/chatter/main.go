// Command chatter writes as many megabytes as its argument says to standard output, in lines of 100 bytes.
package main

import (
	"log"
	"os"
	"strconv"
	"strings"
)

func main() {
	megabytes, err := strconv.Atoi(os.Args[len(os.Args)-1])
	lines := strings.Repeat(strings.Repeat("some words ", 9)+"\n", 10_000)
	for ; err == nil && megabytes > 0; megabytes-- {
		_, err = os.Stdout.WriteString(lines)
	}
	if err != nil {
		log.Fatal(err)
	}
}
