package zygote

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLargeEnvironmentsExecute(t *testing.T) {
	for _, c := range []struct {
		name         string
		count, bytes int
	}{
		{name: "values of 100 KiB", count: 6, bytes: 100 << 10},
		{name: "5,000 short values", count: 5000, bytes: 100},
	} {
		t.Run(c.name, func(t *testing.T) {
			pool, z := newZygote(t)
			p, err := pool.Program()
			if err != nil {
				t.Fatal(err)
			}
			defer p.Release()

			var env []string
			for i := range c.count {
				env = append(env, fmt.Sprintf("V%d=%s", i, strings.Repeat("x", c.bytes)))
			}
			checkLast := fmt.Sprintf("[ ${#V%d} = %d ] && exit 42", c.count-1, c.bytes)

			p.EnterToPart()
			p.Seclude()
			p.Do("execve", unix.SYS_EXECVE, "/bin/sh", p.Strings([]string{"sh", "-c", checkLast}), p.Strings(env))

			n := null(t)
			child, err := z.Spawn(Request{Program: p, Files: []int{n, n, n}, Cgroup: -1}, soon())
			if err != nil {
				t.Fatal(err)
			}
			defer child.Close()

			if status := waitFor(t, child.PID).ExitStatus(); status != 42 {
				t.Errorf("exit status %d, want 42", status)
			}
		})
	}
}

// A supervisor of 0.15.0 multiplies the index by 256 KiB, and writes it so.
func TestKeptIndexCountsIn256KiB(t *testing.T) {
	pool, err := NewPool(1)
	if err != nil {
		t.Fatal(err)
	}
	pool.mem[3*256<<10+slotsOff] = 42

	reply, replyEnd, err := pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Close()

	child, p, err := Resume(Kept{PID: 1, Index: 3, Memory: pool.file, Reply: replyEnd})
	if err != nil {
		t.Fatal(err)
	}
	defer child.Close()
	defer p.Release()

	kept, err := child.Keep()
	if err != nil || kept.Index != 3 || p.Result(0) != 42 {
		t.Errorf("index %d and result %d (%v), want 3 and 42", kept.Index, p.Result(0), err)
	}
}
