// Command linear is short for "go run ./test/soak linear".
package main

import (
	"os"

	"skein/test/soak/linear"
	"skein/test/soak/program"
)

func main() { os.Exit(program.Run("linear", linear.Run, os.Args[1:])) }
