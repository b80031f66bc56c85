// Command endure is short for "go run ./test/soak endure".
package main

import (
	"os"

	"skein/test/soak/endure"
	"skein/test/soak/program"
)

func main() { os.Exit(program.Run("endure", endure.Run, os.Args[1:])) }
