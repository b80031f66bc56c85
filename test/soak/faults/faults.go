// Package faults plants 40 faults on one development cluster. For each it checks that "skein why" or "skein doctor" names it, runs the
// command that was given, and checks that the fault is gone. It needs curl, iptables and mkfs.ext4, and for one fault cgroup v1.
package faults

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"skein/manager/api/checkup"
	"skein/test/soak/program"
)

const (
	patience = 90 * time.Second // for each step
	mayMiss  = 2                // of all faults
)

// Run is the program.
func Run(ctx context.Context, args []string) (broken int, err error) {
	var name, binary string
	fs := program.Flags("faults", &name, "faults", &binary)
	only := fs.String("faults", "", "names of the faults to plant, with commas (default: all)")
	verbose := fs.Bool("v", false, "print each finding in full")
	reported := fs.String("reported", "", "plant the faults of this file instead, as test/soak/faults/reported/second.txt")
	_ = fs.Parse(args)
	chosen := strings.FieldsFunc(*only, func(r rune) bool { return r == ',' })
	for _, name := range chosen {
		if *reported == "" && !slices.ContainsFunc(slices.Concat(serviceFaults, nodeFaults), func(f fault) bool { return f.name == name }) {
			return 0, fmt.Errorf("unknown fault %q: see list.go", name)
		}
	}
	b := &bench{diskMiB: 512, tools: []string{"curl", "iptables"}}
	if *reported != "" {
		b = &bench{tools: []string{"curl"}} // no small disks: their images are large
	}
	defer func() { err = errors.Join(err, b.close(name)) }()
	if err := b.start(ctx, name, binary); err != nil {
		return 0, err
	}
	if err := await(ctx, func() error { _, err := b.sh(ctx, "", doctor); return err }); err != nil {
		return 0, fmt.Errorf("before any fault: %w", err)
	}
	if *reported != "" {
		return b.tryReported(ctx, *reported, chosen)
	}
	s := &score{verbose: *verbose}
	plant := func(list []fault, atOnce int) {
		var g errgroup.Group
		g.SetLimit(atOnce)
		for _, f := range list {
			if ctx.Err() == nil && (len(chosen) == 0 || slices.Contains(chosen, f.name)) {
				g.Go(func() error {
					found, err := b.try(ctx, f)
					s.add(f, found, err)
					return nil
				})
			}
		}
		_ = g.Wait()
	}
	plant(serviceFaults, 5)
	plant(nodeFaults, 1)
	fmt.Printf("%d planted, %d named, %d mended; of those, %d with a value from the person and %d partly simulated\n", s.planted, s.named, s.mended, s.helped, s.simulated)
	if broken = s.planted - s.mended; len(chosen) == 0 && broken <= mayMiss {
		broken = 0
	}
	return broken, ctx.Err()
}

type score struct {
	verbose                                   bool
	mu                                        sync.Mutex
	planted, named, mended, helped, simulated int
}

func (s *score) add(f fault, found checkup.Finding, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.planted++; found.Check != "" {
		s.named++
	}
	if err != nil {
		fmt.Printf("MISS %s: %v\n     $ %s\n", f.name, err, found.Fix.Command)
		return
	}
	s.mended++
	if s.verbose {
		found.Cause = text(found)
	}
	fmt.Printf("ok   %s: %s\n     %s$ %s\n", f.name, found.Cause, found.Fix.Node, found.Fix.Command)
	if len(found.Fix.Needs) > 0 {
		s.helped++
	}
	if f.simulated != "" {
		s.simulated++
		fmt.Println("     simulated:", f.simulated)
	}
}

func text(f checkup.Finding) string {
	return strings.Join(slices.Concat([]string{f.Object + ": " + f.Cause}, f.Details, f.Logs), "\n     ")
}

// try returns the finding if the fault was named, and an error unless it was also mended. Only the first finding of an answer counts.
func (b *bench) try(ctx context.Context, f fault) (found checkup.Finding, err error) {
	defer func() { _, _ = b.sh(ctx, f.name, "skein service rm $S || :; "+f.undo) }()
	if _, err := b.sh(ctx, f.name, f.plant); err != nil {
		return found, fmt.Errorf("not planted: %w", err)
	}
	err = await(ctx, func() error {
		list, err := b.ask(ctx, f)
		if len(list) == 0 || list[0].Check != f.check || !strings.Contains(text(list[0]), os.Expand(f.says, func(k string) string { return b.env[k] })) {
			return cmp.Or(err, fmt.Errorf("not named: %+v", list))
		}
		found = list[0]
		return nil
	})
	if err != nil {
		return found, err
	}
	works := cmp.Or(f.works, "steady")
	if _, err := b.sh(ctx, f.name, works); err == nil {
		return found, errors.New("it works before the command has run")
	}
	if err := b.mend(ctx, f, found.Fix); err != nil {
		return found, fmt.Errorf("the command failed: %w", err)
	}
	return found, await(ctx, func() error {
		if _, err := b.sh(ctx, f.name, works); err != nil {
			return fmt.Errorf("not mended: %w", err)
		}
		list, err := b.ask(ctx, f)
		if slices.ContainsFunc(list, func(o checkup.Finding) bool { return o.Check == found.Check && o.Object == found.Object }) {
			return fmt.Errorf("still reported: %+v", list)
		}
		return err
	})
}

func (b *bench) ask(ctx context.Context, f fault) (list []checkup.Finding, err error) {
	out, err := b.sh(ctx, f.name, cmp.Or(f.ask, "skein why $S")+" --format json")
	if json.Unmarshal(out, &list) != nil || checkup.HasProblem(list) != (err != nil) {
		return nil, fmt.Errorf("answer and exit code do not agree: %s: %v", out, err)
	}
	return list, nil
}

// mend runs a command unchanged, where it says. Its questions are answered with yes, and its output goes to $S.out.
func (b *bench) mend(ctx context.Context, f fault, fix checkup.Fix) error {
	shell, node := "sh", ""
	for _, n := range b.Nodes {
		if fix.Node == b.Name+"-"+n.Name || fix.Node == n.Address {
			node = n.Name
		}
	}
	switch {
	case fix.Command == "" || fix.Node != "" && node == "":
		return fmt.Errorf("nothing to run in %+v", fix)
	case node != "" && !strings.HasPrefix(fix.Command, "systemctl "): // its stand-in works from outside
		shell = "on $NODE sh"
	}
	_, err := b.sh(ctx, f.name, "set -a\n"+f.person+"\necho y | "+shell+` -c "$FIX" >$S.out || [ $? = $MAY_EXIT ] || { tail -5 $S.out; exit 1; }`,
		"FIX="+fix.Command, "NODE="+node, fmt.Sprint("MAY_EXIT=", f.mayExit))
	return err
}

func await(ctx context.Context, try func() error) error {
	for begun := time.Now(); ; time.Sleep(time.Second) {
		if err := try(); err == nil || ctx.Err() != nil || time.Since(begun) > patience {
			return err
		}
	}
}
