// Command chaos is short for "go run ./test/soak chaos".
package main

import (
	"os"

	"skein/test/soak/chaos"
	"skein/test/soak/program"
)

func main() { os.Exit(program.Run("chaos", chaos.Run, os.Args[1:])) }
