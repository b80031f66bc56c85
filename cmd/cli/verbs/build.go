package verbs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/docker/cli/opts"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/cmd/cli/daemon"
	"skein/runtime/build/client"
)

// buildFlags are those of docker build that need a word more than client.Options has.
type buildFlags struct {
	client.Options
	args, labels, annotations, contexts []string
	attest                              []string
	provenance, sbom                    string
	memory, shm                         opts.MemBytes
	swap                                opts.MemSwapBytes
	cpuShares, cpuPeriod, cpuQuota      int64
	cpus, memNodes, cgroupParent        string
	quiet                               bool
	progress, idFile, metadataFile      string
}

// BuildCommand takes the place of docker's, which needs a plugin for everything but the simplest Dockerfiles.
func BuildCommand(d daemon.Client) *cobra.Command {
	var f buildFlags
	cmd := &cobra.Command{
		Use: "build [OPTIONS] PATH | URL | -", Short: "Build an image from a Dockerfile",
		Args: cobra.ExactArgs(1), Annotations: map[string]string{"aliases": "skein image build, skein build, skein builder build"},
		RunE: func(cmd *cobra.Command, args []string) error {
			f.Context = args[0]
			return runBuild(d, cmd, &f)
		},
	}
	f.add(cmd.Flags())
	for name, why := range map[string]string{
		"rm": "steps never leave containers", "force-rm": "steps never leave containers", "compress": "the daemon asks only for files that it lacks",
	} {
		cmd.Flags().Bool(name, true, "")
		_ = cmd.Flags().MarkDeprecated(name, why) // it exists
	}
	return cmd
}

func (f *buildFlags) add(fs *pflag.FlagSet) {
	fs.StringArrayVarP(&f.Tags, "tag", "t", nil, "Name and optionally a tag (format: NAME:TAG)")
	fs.StringVarP(&f.Dockerfile, "file", "f", "", "Name of the Dockerfile, - for standard input (default PATH/Dockerfile)")
	fs.StringVar(&f.Target, "target", "", "Build this stage")
	fs.StringArrayVar(&f.args, "build-arg", nil, "Set a build argument (NAME=VALUE, or NAME to take it from the environment)")
	fs.StringArrayVar(&f.contexts, "build-context", nil, "Further build context (NAME=PATH)")
	fs.StringArrayVar(&f.labels, "label", nil, "Set metadata for an image (KEY=VALUE)")
	fs.StringArrayVar(&f.annotations, "annotation", nil, "Add an annotation to the image's manifest (KEY=VALUE)")
	fs.StringArrayVar(&f.Secrets, "secret", nil, "Secret for RUN --mount=type=secret (id=ID[,src=FILE|,env=NAME])")
	fs.StringArrayVar(&f.SSH, "ssh", nil, "SSH agent or keys for RUN --mount=type=ssh (default|ID[=SOCKET|KEY,…])")
	fs.BoolVar(&f.NoCache, "no-cache", false, "Do not use the build cache")
	fs.StringSliceVar(&f.NoCacheStages, "no-cache-filter", nil, "Do not use the build cache for these stages")
	fs.BoolVar(&f.Pull, "pull", false, "Ask registries for newer base images")
	fs.StringSliceVar(&f.Platforms, "platform", nil, "Platforms of the result (linux/amd64)")
	fs.StringVar(&f.Network, "network", "default", "Network of RUN steps: default, none or host")
	fs.StringArrayVar(&f.Hosts, "add-host", nil, "Further line for the hosts file of RUN steps (NAME:ADDRESS)")
	fs.StringArrayVar(&f.Ulimits, "ulimit", nil, "Limit for the processes of RUN steps (NAME=SOFT[:HARD])")
	fs.StringArrayVar(&f.CacheFrom, "cache-from", nil, "Take results from another cache (NAME, type=registry,ref=NAME, type=local,src=DIR)")
	fs.StringArrayVar(&f.CacheTo, "cache-to", nil, "Write the cache for others (type=inline, type=registry,ref=NAME, type=local,dest=DIR)")
	fs.StringArrayVarP(&f.Outputs, "output", "o", nil, "Where the result goes instead of this node's images (type=local,dest=DIR; type=tar, oci or docker,dest=FILE)")
	fs.BoolVar(&f.Load, "load", false, "Add the image to this node's images, beside other outputs; without any that is the default")
	fs.BoolVar(&f.Push, "push", false, "Push the image to its registry as well")
	fs.StringArrayVar(&f.attest, "attest", nil, "Attestation to attach (type=provenance|sbom[,OPTION=VALUE])")
	fs.StringVar(&f.provenance, "provenance", "", "Short for --attest type=provenance (true, or mode=min|max)")
	fs.StringVar(&f.sbom, "sbom", "", "Short for --attest type=sbom (true, or generator=IMAGE)")
	fs.Lookup("provenance").NoOptDefVal, fs.Lookup("sbom").NoOptDefVal = "true", "true"
	fs.VarP(&f.memory, "memory", "m", "Memory limit of RUN steps")
	fs.Var(&f.swap, "memory-swap", "Limit of memory and swap together, -1 for no limit")
	fs.Var(&f.shm, "shm-size", "Size of /dev/shm in RUN steps")
	fs.Int64VarP(&f.cpuShares, "cpu-shares", "c", 0, "CPU weight of RUN steps")
	fs.Int64Var(&f.cpuPeriod, "cpu-period", 0, "Period of the CPU limit, in microseconds")
	fs.Int64Var(&f.cpuQuota, "cpu-quota", 0, "CPU time in each period, in microseconds")
	fs.StringVar(&f.cpus, "cpuset-cpus", "", "CPUs for RUN steps (0-3, 0,1)")
	fs.StringVar(&f.memNodes, "cpuset-mems", "", "Memory nodes for RUN steps (0-3, 0,1)")
	fs.StringVar(&f.cgroupParent, "cgroup-parent", "", "Control group below which RUN steps run")
	fs.BoolVarP(&f.quiet, "quiet", "q", false, "Print only the image ID")
	progress := cmp.Or(os.Getenv("BUILDKIT_PROGRESS"), "auto")
	fs.StringVar(&f.progress, "progress", progress, "How to show the progress: auto, tty, plain, quiet or rawjson")
	fs.StringVar(&f.idFile, "iidfile", "", "Write the image ID to this file")
	fs.StringVar(&f.metadataFile, "metadata-file", "", "Write what is known of the result to this file, as JSON")
}

func runBuild(d daemon.Client, cmd *cobra.Command, f *buildFlags) error {
	if err := f.complete(); err != nil {
		return err
	}
	docker, err := d.Docker(cmd)
	if err != nil {
		return err
	}
	if err := d.CheckContext(cmd, true); err != nil {
		return err
	}

	f.Stdin = cmd.InOrStdin()
	f.Credentials = daemon.Logins(docker.ConfigFile())
	if f.quiet {
		f.progress = "quiet"
	}
	res, err := client.Build(cmd.Context(), d.Hijacker(cmd), f.Options, os.Stderr, f.progress)
	if err != nil {
		return err
	}
	if f.idFile != "" {
		if err := os.WriteFile(f.idFile, []byte(res.ImageID), 0o644); err != nil {
			return fmt.Errorf("the image is built, but its ID can't be written: %w", err)
		}
	}
	if f.metadataFile != "" {
		b, err := json.MarshalIndent(res.Metadata, "", "  ")
		if err == nil {
			err = os.WriteFile(f.metadataFile, append(b, '\n'), 0o644)
		}
		if err != nil {
			return fmt.Errorf("the image is built, but its metadata can't be written: %w", err)
		}
	}
	if f.quiet && res.ImageID != "" {
		fmt.Fprintln(docker.Out(), res.ImageID)
	}
	return nil
}

// complete turns the flags' words into options.
func (f *buildFlags) complete() (err error) {
	if f.Args, err = pairs("--build-arg", f.args, true); err != nil {
		return err
	}
	for flag, p := range map[string]struct {
		list []string
		to   *map[string]string
	}{"--label": {f.labels, &f.Labels}, "--annotation": {f.annotations, &f.Annotations}, "--build-context": {f.contexts, &f.Contexts}} {
		if *p.to, err = pairs(flag, p.list, false); err != nil {
			return err
		}
	}
	f.Resources = map[string]string{}
	for k, n := range map[string]int64{
		"memory": f.memory.Value(), "memswap": f.swap.Value(), "shm-size": f.shm.Value(), "cpushares": f.cpuShares, "cpuperiod": f.cpuPeriod, "cpuquota": f.cpuQuota,
	} {
		if n != 0 {
			f.Resources[k] = strconv.FormatInt(n, 10)
		}
	}
	for k, v := range map[string]string{"cpusetcpus": f.cpus, "cpusetmems": f.memNodes, "cgroup-parent": f.cgroupParent} {
		if v != "" {
			f.Resources[k] = v
		}
	}
	return f.attestations()
}

func (f *buildFlags) attestations() error {
	f.Attestations = map[string]string{}
	for _, at := range f.attest {
		kind, options, _ := strings.Cut(at, ",")
		kind, ok := strings.CutPrefix(kind, "type=")
		if !ok {
			return fmt.Errorf("--attest %s: want type=provenance or type=sbom, then options", at)
		}
		f.Attestations[kind] = options
	}
	for kind, v := range map[string]string{"provenance": f.provenance, "sbom": f.sbom} {
		if v == "" {
			continue
		}
		if on, err := strconv.ParseBool(v); err == nil {
			if !on {
				delete(f.Attestations, kind)
				continue
			}
			v = ""
		}
		f.Attestations[kind] = v
	}
	return nil
}

// pairs reads KEY=VALUE. A key alone takes its value from the environment, when that is allowed, and is left out when it has none there.
func pairs(flag string, list []string, environment bool) (map[string]string, error) {
	out := map[string]string{}
	for _, e := range list {
		k, v, ok := strings.Cut(e, "=")
		if k == "" || !ok && !environment && flag != "--label" {
			return nil, fmt.Errorf("%s %q: want KEY=VALUE", flag, e)
		}
		if !ok && environment {
			if v, ok = os.LookupEnv(k); !ok {
				continue
			}
		}
		out[k] = v
	}
	return out, nil
}
