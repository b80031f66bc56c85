package remote

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// noticeDelay keeps the banner of a login that goes on by itself off the terminal.
const noticeDelay = time.Second

// pendingApprovals counts the logins that have shown the person a link, and still wait.
var pendingApprovals atomic.Int32

// showNotices shows on the terminal what ssh has said when a login stalls. Tailscale SSH, for one, prints a link and waits until it is opened.
func (l *login) showNotices(ctx context.Context, messages *tail) (stop func()) {
	terminal, err := os.OpenFile(terminalOutput, os.O_WRONLY, 0)
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var copying sync.WaitGroup
	copying.Go(func() { l.copyNotices(ctx, messages, terminal) })
	return func() {
		cancel()
		copying.Wait()
		_ = terminal.Close()
	}
}

func (l *login) copyNotices(ctx context.Context, messages *tail, terminal io.Writer) {
	var previous, shown string
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(noticeDelay):
		}
		said, _, _ := strings.Cut(messages.String(), marker)
		hasStalled := said == previous
		previous = said
		notice := readable(strings.TrimPrefix(said, shown))
		if !hasStalled || notice == "" || !l.mayShowNotice() {
			continue
		}
		fmt.Fprintf(terminal, "%s: %s\n", l.machine, notice)
		shown = said
		// Other messages stop no clock: a jump host's banner must not delay the search for a manager that is alive.
		if strings.Contains(notice, "https://") {
			pendingApprovals.Add(1)
			context.AfterFunc(ctx, func() { pendingApprovals.Add(-1) })
		}
	}
}

// mayShowNotice reports whether somebody waits for the login, and no prompt has the terminal.
func (l *login) mayShowNotice() bool {
	logins.Lock()
	defer logins.Unlock()
	return l.waiters > 0 && len(terminalTurn) == 0
}
