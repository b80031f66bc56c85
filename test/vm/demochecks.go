package main

import "fmt"

const (
	demoHostCheck      = "demo host"
	demoContainerCheck = "demo container"

	// detailPrefix makes the host show a line.
	detailPrefix = "    "
)

// demoChecks are there only if the host was asked for them: see runsDemo.
func demoChecks() []check {
	if !exists(webApp) {
		return nil
	}
	return []check{{demoHostCheck, demoOnHost}, {demoContainerCheck, demoInContainer}}
}

func demoOnHost(*guest) error {
	return stream(detailPrefix, demoCommand())
}

// demoInContainer uses a new container for the limit, so that "dev up" does not profit from what the demo has done to the cgroups.
func demoInContainer(g *guest) error {
	if err := stream(detailPrefix, g.inContainer("/", demoCommand()...)); err != nil {
		return err
	}

	// The same 64 MiB must fit under one limit and not under the other, so nothing but the limit can have killed the process.
	const limitIsEnforced = `
		skein dev up --name limit --managers 1 --workers 0 >/dev/null
		eval "$(skein dev env --name limit)"
		skein load -q -i /bb.tar >/dev/null
		fill() { skein run --name "$1" --memory "$1" --memory-swap "$1" bb dd if=/dev/zero of=/dev/null bs=64M count=1 status=none; }
		fill 128m
		fill 32m || true
		state=$(skein inspect -f '{{.State.ExitCode}} {{.State.OOMKilled}}' 32m)
		echo "over its memory limit, exit code and OOM kill: $state"
		test "$state" = "137 true"
		skein dev down --name limit >/dev/null`
	if err := stream(detailPrefix, g.inContainer("/", "sh", "-ec", limitIsEnforced)); err != nil {
		return fmt.Errorf("memory limit in a development cluster: %w", err)
	}
	return nil
}
