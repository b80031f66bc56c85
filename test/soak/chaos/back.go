package chaos

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"skein/cmd/dev"
	"skein/test/soak/program"
)

// back has a cluster of the previous release upgraded, kills the new daemons, and goes back with the former binary alone, as
// docs/operate/upgrade.md says.
func back(ctx context.Context, args []string) (broken int, err error) {
	o := options{managers: 1, workers: 1, grace: 10 * time.Minute}
	var newer string
	f := program.Flags("chaos back", &o.name, "chb", &newer)
	f.BoolVar(&o.keep, "keep", false, "leave the cluster up when a promise was broken")
	_ = f.Parse(args) // ExitOnError
	if newer == "" || f.NArg() != 1 {
		return 0, errors.New("name this version's binary with -binary, and then that of the previous release")
	}
	o.binary, err = filepath.Abs(f.Arg(0))
	if err != nil {
		return 0, err
	}
	return goBack(ctx, o, newer)
}

func goBack(ctx context.Context, o options, newer string) (broken int, err error) {
	w, err := newWorld(ctx, o)
	if err != nil {
		return 0, err
	}
	defer func() {
		w.finish()
		broken = w.broken
	}()
	w.check(ctx, "start", true)
	former := w.Binary
	for _, binary := range []string{newer, former} {
		w.before, err = w.whole(ctx)
		if err != nil {
			return 0, err
		}
		w.Binary = binary
		for _, n := range w.Nodes {
			err = w.crashAndStart(ctx, n)
			if err != nil {
				return 0, err
			}
		}
		w.check(ctx, "kill -9, then "+binary, false)
	}
	return 0, nil
}

func (w *world) crashAndStart(ctx context.Context, n *dev.Node) error {
	err := killDaemon(n)
	if err != nil {
		return err
	}
	return w.start(ctx, n)
}
