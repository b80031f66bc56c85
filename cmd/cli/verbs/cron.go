package verbs

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/cronjob"
	"skein/manager/api/printable"
)

const jobsPath = "/skein/cron"

func jobPath(name string) string { return jobsPath + "/" + url.PathEscape(name) }

var jobTable = output.Table[cronjob.Job]{
	Header: []string{"NAME", "SCHEDULE", "ZONE", "NEXT", "LAST", "STATE"},
	Row: func(j cronjob.Job) []string {
		var last cronjob.Run
		if len(j.Runs) > 0 {
			last = j.Runs[len(j.Runs)-1]
		}
		next := printable.Time(j.Next)
		if j.Frozen {
			next = "frozen"
		}
		return []string{j.Name, j.Schedule, j.Zone, next, printable.Time(last.Due), last.State}
	},
}

var runTable = output.Table[cronjob.Run]{
	Header: []string{"RUN", "DUE", "STATE", "DURATION", "ATTEMPTS", "REASON"},
	Row: func(r cronjob.Run) []string {
		took := ""
		if r.Done() && !r.Started.IsZero() {
			took = printable.Duration(r.Ended.Sub(r.Started))
		}
		return []string{fmt.Sprint(r.Number), printable.Time(r.Due), r.State, took, strconv.Itoa(len(r.Tasks)), r.Reason}
	},
}

// CronCommand is `skein cron`.
func CronCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "cron", Short: "Show and start jobs that run on a schedule",
		Example: "skein service create -d --name backup --mode replicated-job --label 'skein.cron.schedule=30 2 * * *' IMAGE",
	}
	cmd.AddCommand(daemon.ListCommand(d, "List cron jobs", jobsPath, jobTable), daemon.InspectCommand(d, "Show cron jobs with their runs", jobsPath, jobTable))
	for _, c := range []*cobra.Command{cronHistory(d), cronLogs(d), cronRun(d)} {
		c.ValidArgsFunction = daemon.Complete(d, jobsPath, func(j cronjob.Job) string { return j.Name })
		cmd.AddCommand(c)
	}
	return cmd
}

func cronHistory(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "history JOB", Short: "List the runs of a job, the newest first", Args: cobra.ExactArgs(1)}
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var job cronjob.Job
		if err := d.Get(cmd, jobPath(args[0]), &job); err != nil {
			return err
		}
		slices.Reverse(job.Runs)
		return runTable.Print(cmd.OutOrStdout(), o, job.Runs)
	}
	return cmd
}

func cronLogs(d daemon.Client) *cobra.Command {
	return &cobra.Command{
		Use: "logs JOB [RUN]", Short: "Print the output of a run, by default of the last", Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			var job cronjob.Job
			if err := d.Get(cmd, jobPath(args[0]), &job); err != nil {
				return err
			}
			for _, r := range slices.Backward(job.Runs) {
				if len(r.Tasks) > 0 && (len(args) == 1 || args[1] == fmt.Sprint(r.Number)) {
					return printLogs(cmd, r)
				}
			}
			return fmt.Errorf(`job %s has no such run that started: see "skein cron history %[1]s"`, job.Name)
		},
	}
}

// printLogs runs `service logs --raw` for each attempt.
func printLogs(cmd *cobra.Command, r cronjob.Run) error {
	logs, _, err := cmd.Root().Find([]string{"service", "logs"})
	if err != nil {
		return err
	}
	logs.SetContext(cmd.Context())
	err = logs.Flags().Set("raw", "true")
	for i := 0; i < len(r.Tasks) && err == nil; i++ {
		err = logs.RunE(logs, r.Tasks[i:i+1])
	}
	return err
}

func cronRun(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "run JOB", Short: "Run a job now, and print its output when it has ended", Args: cobra.ExactArgs(1)}
	detach := cmd.Flags().BoolP("detach", "d", false, "Print the number of the run, and do not wait")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var run cronjob.Run
		if err := d.Ask(cmd, http.MethodPost, jobPath(args[0])+"/run", nil, &run); err != nil {
			return err
		}
		if *detach && !run.Done() {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), run.Number)
			return err
		}
		for !run.Done() {
			var job cronjob.Job
			if err := d.Get(cmd, fmt.Sprintf("%s?wait=%d", jobPath(args[0]), run.Number), &job); err != nil {
				return err
			}
			i := slices.IndexFunc(job.Runs, func(r cronjob.Run) bool { return r.Number == run.Number })
			if i < 0 {
				return fmt.Errorf("run %d of %s has left the history: raise %s.history", run.Number, job.Name, cronjob.Label)
			}
			run = job.Runs[i]
		}
		if err := printLogs(cmd, run); err != nil {
			fmt.Fprintln(cmd.ErrOrStderr(), "no output:", printable.Line(err.Error()))
		}
		if run.State != cronjob.Succeeded {
			return fmt.Errorf("run %d of %s %s: %s", run.Number, args[0], run.State, printable.Line(run.Reason))
		}
		return nil
	}
	return cmd
}
