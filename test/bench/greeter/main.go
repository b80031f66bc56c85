// Command greeter logs one line. With "true" it then ends, otherwise it sleeps until SIGTERM.
package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	fmt.Println("hello")
	if len(os.Args) > 1 && os.Args[1] == "true" {
		return
	}

	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
}
