package verbs

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestComposeHabits(t *testing.T) {
	for _, c := range []struct {
		name, flags    string
		isFile         bool
		before, during string // what is written to standard input
		warnings       int
	}{
		{name: "a pipe", flags: "-T", before: "dump", warnings: 1},
		{name: "a slow writer", during: "dump", warnings: 1},
		{name: "a file", isFile: true, before: "dump", warnings: 1},
		{name: "a file at its end", isFile: true},
		{name: "an empty pipe"},
		{name: "with -i", flags: "-itT", before: "dump"},
		{name: "on purpose", flags: "-i=false", before: "dump"},
	} {
		t.Run(c.name, func(t *testing.T) {
			writer := replaceStdin(t, c.isFile)
			writer.WriteString("#" + c.before)
			os.Stdin.Read(make([]byte, 1))

			exit := errors.New("exit code 3")
			cmd := &cobra.Command{RunE: func(*cobra.Command, []string) error {
				writer.WriteString(c.during)
				writer.Close()
				return exit
			}}
			cmd.Flags().BoolP("interactive", "i", false, "")
			tty := cmd.Flags().BoolP("tty", "t", false, "")
			AddComposeHabits(cmd)

			var stderr strings.Builder
			cmd.SetErr(&stderr)
			cmd.SetOut(io.Discard)
			cmd.SetArgs(strings.Fields(c.flags))
			if err := cmd.Execute(); !errors.Is(err, exit) || *tty {
				t.Fatalf("got %v, with tty %v", err, *tty)
			}

			if got := strings.Count(stderr.String(), "warning:"); got != c.warnings {
				t.Errorf("got %d warnings, want %d", got, c.warnings)
			}
			if left, _ := io.ReadAll(os.Stdin); string(left) != c.before+c.during {
				t.Errorf("standard input has %q left", left)
			}
		})
	}
}

func TestAnUntouchedFileNeedsAChoice(t *testing.T) {
	for _, c := range []struct {
		name, flags, content string
		isPipe               bool
		readBefore           int
		refused              bool
	}{
		{name: "a dump", content: "dump", refused: true},
		{name: "as in Compose", flags: "-T", content: "dump", refused: true},
		{name: "with -i", flags: "-i", content: "dump"},
		{name: "on purpose", flags: "-i=false", content: "dump"},
		{name: "detached", flags: "-d", content: "dump"},
		{name: "a loop has read a line", content: "a\nb\n", readBefore: 2},
		{name: "an empty file"},
		{name: "a pipe", isPipe: true, content: "dump"},
	} {
		t.Run(c.name, func(t *testing.T) {
			writer := replaceStdin(t, !c.isPipe)
			writer.WriteString(c.content)
			writer.Close()
			os.Stdin.Read(make([]byte, c.readBefore))

			ran := false
			cmd := &cobra.Command{RunE: func(*cobra.Command, []string) error {
				ran = true
				return nil
			}}
			cmd.Flags().BoolP("interactive", "i", false, "")
			cmd.Flags().BoolP("tty", "t", false, "")
			cmd.Flags().BoolP("detach", "d", false, "")
			AddComposeHabits(cmd)

			cmd.SetErr(io.Discard)
			cmd.SetOut(io.Discard)
			cmd.SetArgs(strings.Fields(c.flags))
			err := cmd.Execute()
			if (err != nil) != c.refused || ran == c.refused {
				t.Fatalf("got %v, and the command has run: %v", err, ran)
			}
			if c.refused && !strings.Contains(err.Error(), "add -i to pass it on, or -i=false") {
				t.Errorf("the refusal lacks its fix: %v", err)
			}
		})
	}
}

// replaceStdin returns the other end of a new standard input.
func replaceStdin(t *testing.T, isFile bool) (writer *os.File) {
	var reader *os.File
	var err error
	if isFile {
		name := filepath.Join(t.TempDir(), "input")
		writer, _ = os.Create(name) // If that fails, so does Open.
		reader, err = os.Open(name)
	} else {
		reader, writer, err = os.Pipe()
	}
	if err != nil {
		t.Fatal(err)
	}

	original := os.Stdin
	os.Stdin = reader
	t.Cleanup(func() {
		os.Stdin = original
		reader.Close()
	})
	return writer
}
