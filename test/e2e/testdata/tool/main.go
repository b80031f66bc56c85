// Command tool is what TestAccess runs in containers. Without arguments it echoes its input and waits to be stopped.
package main

import (
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/signal"
	"strings"

	"golang.org/x/sys/unix"
)

func main() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGTERM, unix.SIGWINCH)
	switch strings.Join(os.Args[1:], " ") {
	case "":
		fmt.Println("started")
		go io.Copy(os.Stdout, os.Stdin)
		<-signals
	case "sum":
		sum := crc32.NewIEEE()
		n, _ := io.Copy(sum, os.Stdin)
		fmt.Println(n, sum.Sum32())
		os.Exit(7)
	case "size":
		for ; ; <-signals {
			size, _ := unix.IoctlGetWinsize(1, unix.TIOCGWINSZ)
			fmt.Printf("%dx%d\n", size.Row, size.Col)
		}
	case "show":
		secret, _ := os.ReadFile("/run/secrets/key")
		fmt.Println(os.Getenv("PASSWORD"), string(secret))
	default:
		os.Exit(3)
	}
}
