package data

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"skein/test/lib/lab"
	"skein/test/lib/unpacked"
)

const (
	manager = 0
	volume  = "shop_pg"
)

const composeFile = `services:
  %s:
    image: postgres:local
    command: [/serve]
    stop_signal: SIGINT
    environment: {VERSION: "%d"}
    ports: ["0.0.0.0:5432:5432"]
    volumes: ["pg:/data"]
    healthcheck: {test: [CMD, /pg/pg_isready, -h, /tmp], interval: 1s, start_period: 2m}
    deploy:
      placement: {constraints: [node.role==worker]}
      update_config: {order: start-first, monitor: 1s}
volumes: {pg: {}}
`

// shop is a stack with a database, and a client that notes each row whose insert was acknowledged.
type shop struct {
	*lab.Lab
	t        *testing.T
	programs string
	dir      string
	service  string // its name in the file
	version  int
	entry    int // the node that the client talks to

	writing sync.Mutex // held during an insert, and to keep the client still
	next    int
	rows    []int
	times   map[int]time.Time // when each was acknowledged; nil: not noted
}

// command prepares a program to run as the shop's user would: in the project's folder, with the variables of Setenv.
func (s *shop) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), program, args...)
	cmd.Dir = s.dir
	cmd.Env = append(s.Environ(), "PWD="+s.dir)
	return cmd
}

// skein prepares one of our commands against a node.
func (s *shop) skein(node int, args ...string) *exec.Cmd {
	return s.command(s.Binary, append([]string{"-H", "unix://" + s.Nodes[node].Socket}, args...)...)
}

// try runs one of our commands against a node.
func (s *shop) try(node int, args ...string) (string, error) {
	out, err := s.skein(node, args...).CombinedOutput()
	return string(out), err
}

// do runs a command that must succeed and print a text.
func (s *shop) do(node int, want string, args ...string) string {
	s.t.Helper()
	out, err := s.try(node, args...)
	if err != nil || !strings.Contains(out, want) {
		s.t.Fatalf("skein %s: %v, want %q in:\n%s", strings.Join(args, " "), err, want, out)
	}
	s.t.Logf("skein %s\n%s", strings.Join(args, " "), out)
	return out
}

// poll is Eventually for a condition that starts processes. It tries less often, to leave the processors to the clusters.
func (s *shop) poll(what string, condition func() (bool, string)) {
	s.t.Helper()
	s.Eventually(lab.Patience, what, func() (bool, string) {
		holds, why := condition()
		if !holds {
			time.Sleep(200 * time.Millisecond)
		}
		return holds, why
	})
}

// until repeats a command until it succeeds and prints a text.
func (s *shop) until(node int, want string, args ...string) {
	s.t.Helper()
	s.poll(fmt.Sprintf("skein %s says %q", strings.Join(args, " "), want), func() (bool, string) {
		out, err := s.try(node, args...)
		if err != nil || !strings.Contains(out, want) {
			return false, out
		}
		s.t.Logf("skein %s\n%s", strings.Join(args, " "), out)
		return true, ""
	})
}

func (s *shop) deploy(want string) string {
	s.t.Helper()
	s.version++
	if err := os.WriteFile(filepath.Join(s.dir, "compose.yaml"), fmt.Appendf(nil, composeFile, s.service, s.version), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return s.do(manager, want, "deploy", "--yes", "--verbose", "shop")
}

// client runs a program of PostgreSQL against the published port.
func (s *shop) client(ctx context.Context, program string, args ...string) (string, error) {
	// The callers of psql try again, also while the database is away. The other programs get one try, which a busy machine can delay.
	connectTimeout := lab.Patience
	if program == "psql" {
		connectTimeout = 3 * time.Second
	}

	cmd := exec.CommandContext(ctx, unpacked.Program(s.programs, program), args...)
	cmd.Env = []string{"PGHOST=" + s.Nodes[s.entry].Address, "PGUSER=postgres", fmt.Sprint("PGCONNECT_TIMEOUT=", connectTimeout.Seconds())}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *shop) sql(text string) string {
	s.t.Helper()
	var out string
	s.poll(text, func() (bool, string) {
		var err error
		out, err = s.client(s.t.Context(), "psql", "-XAtc", text)
		return err == nil, out
	})
	return out
}

// write inserts rows until ctx ends.
func (s *shop) write(ctx context.Context) {
	for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
		s.writing.Lock()
		s.next++
		bounded, cancel := context.WithTimeout(ctx, 5*time.Second)
		if _, err := s.client(bounded, "psql", "-Xc", fmt.Sprintf("insert into orders values (%d)", s.next)); err == nil {
			s.rows = append(s.rows, s.next)
			if s.times != nil {
				s.times[s.next] = time.Now()
			}
		}
		cancel()
		s.writing.Unlock()
	}
}

func (s *shop) acknowledged() []int {
	s.writing.Lock()
	defer s.writing.Unlock()
	return slices.Clone(s.rows)
}

// servers returns the nodes on which a database runs, once for each container, and the ids of those.
func (s *shop) servers() (nodes []int, ids []string) {
	for i := range s.Nodes {
		out, err := s.try(i, "ps", "-q", "--filter", "name=shop_")
		if err != nil { // it is off
			continue
		}
		for id := range strings.FieldsSeq(out) {
			nodes, ids = append(nodes, i), append(ids, id)
		}
	}
	return nodes, ids
}

// check waits until the database takes rows again, and returns its node and its container.
func (s *shop) check() (node int, container string) {
	s.t.Helper()
	before := len(s.acknowledged())
	s.Eventually(lab.Patience, "rows are taken", func() (bool, string) { return len(s.acknowledged()) >= before+3, "too few" })
	rows, found := s.acknowledged(), strings.Fields(s.sql("select id from orders"))
	for _, id := range rows {
		if !slices.Contains(found, fmt.Sprint(id)) {
			s.t.Fatalf("row %d was acknowledged and is gone: %d of %d are there", id, len(found), len(rows))
		}
	}
	if out, err := s.client(s.t.Context(), "pg_amcheck", "--install-missing", "--heapallindexed", "postgres"); err != nil {
		s.t.Fatalf("pg_amcheck: %v\n%s", err, out)
	}
	nodes, ids := s.servers()
	if len(nodes) != 1 {
		s.t.Fatalf("databases run on the nodes %v", nodes)
	}
	if files := s.sql("select pg_ls_dir('/data')"); strings.Contains(files, "two-servers") {
		s.t.Fatal("two servers have had the volume")
	}
	s.t.Logf("%d rows, on %s", len(rows), s.Nodes[nodes[0]].Name)
	return nodes[0], ids[0]
}
