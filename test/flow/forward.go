// Command flow is short for "go run ./test/soak flow".
package main

import (
	"os"

	"skein/test/soak/flow"
	"skein/test/soak/program"
)

func main() { os.Exit(program.Run("flow", flow.Run, os.Args[1:])) }
