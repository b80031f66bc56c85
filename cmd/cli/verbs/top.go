package verbs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"skein/cmd/cli/daemon"
	"skein/manager/api"
	"skein/runtime/backoff"
)

const (
	topInterval = 2 * time.Second
	topTimeout  = 10 * time.Second // for one container's statistics
	topParallel = 8                // over ssh each is a process on the manager
)

// usage is one line of skein top.
type usage struct {
	api.TaskContainer
	stats container.StatsResponse
	cpu   float64 // percent of one core since the sample before
	err   error
}

// AddClusterTop makes top without a container show the tasks of the cluster.
func AddClusterTop(d daemon.Client, c *cobra.Command) {
	once := c.Flags().Bool("no-stream", false, "Print the tasks once and quit")
	service := c.Flags().String("service", "", "Show only the tasks of this service")
	c.Use, c.Short, c.Args = "top [CONTAINER [ps OPTIONS]]", "Show what the cluster's tasks use, or a container's processes", cobra.ArbitraryArgs
	processes := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return clusterTop(d, cmd, *service, *once)
		case *once || *service != "":
			return errors.New("--no-stream and --service are for the whole cluster: name no container")
		}
		return processes(cmd, args)
	}
}

func clusterTop(d daemon.Client, cmd *cobra.Command, service string, once bool) error {
	docker, err := d.Docker(cmd)
	if err != nil {
		return err
	}
	rows, err := sample(d, cmd, service, nil)
	for pause := topInterval / 4; err == nil; pause = topInterval {
		if err := backoff.Sleep(cmd.Context(), pause); err != nil {
			return err
		}
		if rows, err = sample(d, cmd, service, rows); err != nil {
			break
		}
		shown, out := rows, docker.Out()
		if height, _ := out.GetTtySize(); !once && height > 2 {
			shown = rows[:min(len(rows), int(height)-2)]
			fmt.Fprint(out, "\033[H\033[2J")
		}
		if err = printUsage(out, shown); once {
			break
		}
	}
	return err
}

// sample measures the running tasks, the busiest first.
func sample(d daemon.Client, cmd *cobra.Command, service string, before []usage) ([]usage, error) {
	tasks, err := readyContainers(d, cmd, service)
	if err != nil {
		return nil, err
	}
	docker, err := d.Docker(cmd)
	if err != nil {
		return nil, err
	}
	earlier := map[string]*container.StatsResponse{}
	for i, u := range before {
		earlier[u.Task] = &before[i].stats
	}
	rows := make([]usage, len(tasks))
	var g errgroup.Group
	g.SetLimit(topParallel)
	for i, t := range tasks {
		g.Go(func() error {
			u := usage{TaskContainer: t}
			u.stats, u.err = statsOf(cmd.Context(), docker.Client(), t.Name)
			if e := earlier[t.Task]; e != nil && u.stats.Read.After(e.Read) {
				used := float64(u.stats.CPUStats.CPUUsage.TotalUsage) - float64(e.CPUStats.CPUUsage.TotalUsage)
				u.cpu = max(0, 100*used/float64(u.stats.Read.Sub(e.Read)))
			}
			rows[i] = u
			return nil
		})
	}
	_ = g.Wait() // errors are in the rows
	slices.SortStableFunc(rows, func(a, b usage) int { return cmp.Compare(b.cpu, a.cpu) })
	return rows, cmd.Context().Err()
}

func statsOf(ctx context.Context, docker client.APIClient, name string) (stats container.StatsResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, topTimeout)
	defer cancel()
	res, err := docker.ContainerStats(ctx, name, client.ContainerStatsOptions{})
	if err != nil {
		return stats, err
	}
	defer res.Body.Close()
	err = json.NewDecoder(io.LimitReader(res.Body, daemon.MaxAnswer)).Decode(&stats)
	return stats, err
}

func printUsage(w io.Writer, rows []usage) error {
	tw := tabwriter.NewWriter(w, 0, 4, 3, ' ', 0)
	fmt.Fprintln(tw, "NAME\tNODE\tCPU %\tMEM USAGE / LIMIT\tNET I/O\tPIDS")
	for _, u := range rows {
		if u.err != nil {
			fmt.Fprintf(tw, "%s\t%s\t-\t-\t-\t%v\n", u.Name, u.Node, u.err)
			continue
		}
		var in, out float64
		for _, n := range u.stats.Networks {
			in, out = in+float64(n.RxBytes), out+float64(n.TxBytes)
		}
		m := u.stats.MemoryStats
		cache := min(m.Usage, cmp.Or(m.Stats["total_inactive_file"], m.Stats["inactive_file"])) // left out, as by docker stats
		fmt.Fprintf(tw, "%s\t%s\t%.1f\t%s / %s\t%s / %s\t%d\n", u.Name, u.Node, u.cpu, units.BytesSize(float64(m.Usage-cache)),
			units.BytesSize(float64(m.Limit)), units.HumanSize(in), units.HumanSize(out), u.stats.PidsStats.Current)
	}
	return tw.Flush()
}
