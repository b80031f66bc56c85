// Command power is short for "go run ./test/soak power".
package main

import (
	"os"

	"skein/test/soak/power"
	"skein/test/soak/program"
)

func main() { os.Exit(program.Run("power", power.Run, os.Args[1:])) }
