package stack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"skein/cmd/cli/stackfile"
)

// read chooses the reader, and returns a stack that has passed the check. --reader decides, else the stack's last deploy. Only a refusal
// of the files leads to the other reader, never a request that failed, and log is told of it.
func (c *cluster) read(ctx context.Context, source *Source, name string, log io.Writer) (*Stack, error) {
	checked := func(s *Stack, err error) (*Stack, error) {
		if err != nil {
			return nil, err
		}
		if err := s.checkEnvironmentSizes(); err != nil {
			return nil, err
		}
		s.useNodePaths()
		return s, c.check(ctx, s)
	}
	switch cmp.Or(source.in.Reader, c.readerOf(name)) {
	case readerCompose:
		return checked(source.ReadCompose(ctx, name))
	case readerDocker:
		s, err := source.readDockerWithRecord(ctx, name)
		if err == nil && len(source.envFiles()) > len(source.in.EnvFiles) {
			fmt.Fprintln(log, ".env: ignored: "+useCompose)
		}
		if err == nil || source.in.Reader != "" {
			return checked(s, err)
		}
		fmt.Fprintf(log, "docker stack deploy would not take the files, so they are read as by docker compose: %v\n", err)
		fmt.Fprintln(log, "Later deploys of the stack keep that reader; --reader docker refuses such files instead.")
		return checked(source.ReadCompose(ctx, name))
	}
	s, refusal := checked(source.ReadCompose(ctx, name))
	if refusal == nil {
		fmt.Fprint(log, stackfile.Format(source.differences(s)))
		return s, nil
	}
	if errors.As(refusal, new(unanswered)) {
		return s, refusal
	}
	other, err := checked(source.readDockerWithRecord(ctx, name))
	if err != nil {
		return s, refusal
	}
	fmt.Fprintf(log, "%v\nBecause of that, the files are read as by docker stack deploy.\n", refusal)
	fmt.Fprintln(log, "Later deploys of the stack keep that reader; --reader compose refuses such files instead.")
	return other, nil
}

func (s *Source) readDockerWithRecord(ctx context.Context, name string) (*Stack, error) {
	if err := s.beginReading(ctx, name, false); err != nil {
		return nil, err
	}
	stack, err := s.ReadDocker(name)
	if err == nil {
		s.finishReading(stack)
		s.judgeCutValues(ctx, stack, false)
	}
	return stack, err
}

// readerOf returns the reader that a stack was deployed with, "" for a new stack.
func (c *cluster) readerOf(stack string) (reader string) {
	for _, s := range c.deployed(stack) {
		if s.Spec.Labels[readerLabel] == readerCompose {
			return readerCompose
		}
		reader = readerDocker
	}
	return reader
}
