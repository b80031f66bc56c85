// Command truth is short for "go run ./test/soak truth".
package main

import (
	"os"

	"skein/test/soak/program"
	"skein/test/soak/truth"
)

func main() { os.Exit(program.Run("truth", truth.Run, os.Args[1:])) }
