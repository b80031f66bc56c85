package remote

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"golang.org/x/term"
)

// turnSocketVariable names the socket at which Askpass waits for its turn on the terminal.
const turnSocketVariable = "SKEIN_ASKPASS_SOCKET"

// IsAskpass reports whether ssh has started this process to ask the person something.
func IsAskpass() bool { return os.Getenv(turnSocketVariable) != "" && len(os.Args) == 2 }

// Askpass asks ssh's question on the terminal, prints the answer for ssh, and returns the exit code.
// It is a process of its own because only the end of a process interrupts a read from the terminal on every system.
func Askpass() int {
	turn, err := net.Dial("unix", os.Getenv(turnSocketVariable))
	if err != nil {
		return 1
	}
	defer turn.Close()
	if _, err := turn.Read(make([]byte, 1)); err != nil {
		return 1
	}
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, turn) // It ends when the answer is no longer needed.
		cancel()
	}()
	answer, err := ask(ctx, readable(os.Args[1]), os.Getenv("SSH_ASKPASS_PROMPT"))
	if err != nil {
		return 1
	}
	fmt.Println(answer)
	return 0
}

// ask shows a prompt. Its kind is "none" for a notice, "confirm" for a permission, and otherwise empty.
func ask(ctx context.Context, prompt, kind string) (string, error) {
	in, err := os.OpenFile(terminalInput, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	out, err := os.OpenFile(terminalOutput, os.O_WRONLY, 0)
	if err != nil {
		return "", err
	}
	state, err := term.GetState(int(in.Fd()))
	if err != nil {
		return "", err
	}
	defer func() { _ = term.Restore(int(in.Fd()), state) }()

	fmt.Fprint(out, prompt, " ")
	answers := make(chan string, 1)
	switch {
	case kind == "none": // ssh ends the notice when the hardware key is touched.
	case kind == "confirm" || strings.Contains(prompt, "(yes/no"):
		go func() {
			line, _ := bufio.NewReader(in).ReadString('\n')
			answers <- cmp.Or(strings.TrimSpace(line), "no") // ssh would take an empty answer for a permission.
		}()
	default:
		go func() {
			secret, _ := term.ReadPassword(int(in.Fd())) // An empty answer skips the key.
			fmt.Fprintln(out)
			answers <- string(secret)
		}()
	}
	select {
	case answer := <-answers:
		return answer, nil
	case <-ctx.Done():
		fmt.Fprintln(out)
		return "", ctx.Err()
	}
}
