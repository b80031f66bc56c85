// Package migratehelper is what "skein migrate" runs in containers on both sides. Docker's API reads neither a secret nor the changes of a volume.
package migratehelper

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http/httputil"
	"os"

	"github.com/spf13/cobra"

	"skein/agent/volumes"
	"skein/agent/volumes/snapshot"
)

// Command is the hidden verb "migrate-helper".
func Command() *cobra.Command {
	return &cobra.Command{
		Use: "migrate-helper wait | read FILE... | send DIR | receive DIR", Hidden: true, Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch in, out := bufio.NewReader(cmd.InOrStdin()), cmd.OutOrStdout(); {
			case args[0] == "wait":
				<-cmd.Context().Done()
				return nil
			case args[0] == "read":
				return read(args[1:], out)
			case args[0] == "send" && len(args) == 2:
				return send(cmd.Context(), args[1], "/", in, out) // the image has no /tmp
			case args[0] == "receive" && len(args) == 2:
				return receive(args[1], in, out)
			}
			return errors.New("usage: skein " + cmd.Use)
		},
	}
}

// read prints the contents of files as a list in JSON.
func read(files []string, out io.Writer) (err error) {
	contents := make([][]byte, len(files))
	for i, file := range files {
		if contents[i], err = os.ReadFile(file); err != nil {
			return err
		}
	}
	return json.NewEncoder(out).Encode(contents)
}

// send writes a round for each byte that it reads: what has changed since the round before, in chunks.
func send(ctx context.Context, dir, scratch string, in *bufio.Reader, out io.Writer) error {
	spool, err := os.MkdirTemp(scratch, "spool")
	if err != nil {
		return err
	}
	sender, err := snapshot.NewSender([]string{dir}, spool, 0)
	if err != nil {
		return err
	}
	defer sender.Close()
	for {
		if _, err := in.ReadByte(); err != nil {
			return nil // nobody asks any more
		}
		round := httputil.NewChunkedWriter(out)
		if err := sender.Send(ctx, round, nil); err != nil {
			return err // without its last chunk, the round cannot pass for whole
		}
		if err := round.Close(); err != nil {
			return err
		}
	}
}

// receive applies rounds, and writes a byte for each that is on the disk.
func receive(dir string, in *bufio.Reader, out io.Writer) error {
	for {
		if _, err := in.Peek(1); err != nil {
			return nil // between two rounds
		}
		if err := snapshot.Apply([]string{dir}, httputil.NewChunkedReader(in), snapshot.Applying{}); err != nil {
			return err
		}
		if err := volumes.SyncFilesystem(dir); err != nil {
			return err
		}
		if _, err := fmt.Fprintln(out); err != nil {
			return err
		}
	}
}
