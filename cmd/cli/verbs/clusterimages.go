package verbs

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
	"skein/runtime/textfile"
)

// AddPullOn adds image pull --nodes.
func AddPullOn(d daemon.Client, c *cobra.Command) {
	nodes := c.Flags().String("nodes", "", "Fetch the image ahead on these nodes of the cluster (hostnames with commas, or \"all\")")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *nodes == "" {
			return run(cmd, args)
		}
		docker, err := d.Docker(cmd)
		if err != nil {
			return err
		}
		auth, err := command.RetrieveAuthTokenFromImage(docker.ConfigFile(), args[0])
		if err != nil {
			return err
		}
		path := "/skein/images/pull?" + url.Values{"name": {args[0]}, "nodes": {*nodes}}.Encode()
		answer, err := d.Request(cmd, http.MethodPost, path, http.Header{registry.AuthHeader: {auth}}, nil)
		if err != nil {
			return err
		}
		defer answer.Close()
		return printPulls(cmd.OutOrStdout(), answer)
	}
}

// printPulls writes a line for each thing that happens; a failure is the last one.
func printPulls(w io.Writer, r io.Reader) error {
	dec := json.NewDecoder(r)
	for {
		var m jsonstream.Message
		if err := dec.Decode(&m); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		switch {
		case m.Error != nil:
			return errors.New(m.Error.Message)
		case m.ID != "":
			fmt.Fprintf(w, "%s: %s\n", m.ID, m.Status)
		default:
			fmt.Fprintln(w, m.Status)
		}
	}
}

// AddClusterList adds image ls --cluster.
func AddClusterList(d daemon.Client, c *cobra.Command) {
	cluster := c.Flags().Bool("cluster", false, "List the names that images have in the whole cluster, and the nodes that have them")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !*cluster {
			return run(cmd, args)
		}
		var list []endpoint.ClusterImage
		if err := d.Get(cmd, "/skein/images", &list); err != nil {
			return err
		}
		return clusterImageTable.Print(cmd.OutOrStdout(), daemon.ListOptions(cmd), list)
	}
}

var clusterImageTable = output.Table[endpoint.ClusterImage]{
	Header: []string{"IMAGE", "DIGEST", "FROM", "SET", "NODES"},
	Row: func(i endpoint.ClusterImage) []string {
		from := i.How + " on " + i.Node
		if !i.ByManager {
			from += " (a worker: its registry comes first)"
		}
		return []string{i.Name, shortDigest(i.Digest), from, i.At.Local().Format(time.DateTime), strings.Join(i.Nodes, ", ")}
	},
}

func shortDigest(d string) string {
	_, hex, _ := strings.Cut(d, ":")
	return hex[:min(12, len(hex))]
}

// AddForget adds image rm --cluster.
func AddForget(d daemon.Client, c *cobra.Command) {
	cluster := c.Flags().Bool("cluster", false, "Forget what the name means in the cluster: its registry is asked again. No image is removed")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !*cluster {
			return run(cmd, args)
		}
		for _, name := range args {
			if err := d.Ask(cmd, http.MethodDelete, "/skein/images/"+(&url.URL{Path: name}).EscapedPath(), nil, nil); err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), "Forgotten: "+name)
		}
		return nil
	}
}

// PolicyCommand is `skein image policy`: whose images services may run.
func PolicyCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "policy", Short: "Show which images services of the cluster may run, by registry and signature", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var policy json.RawMessage
			if err := d.Get(cmd, "/skein/images/policy", &policy); err != nil {
				return err
			}
			b, err := json.MarshalIndent(policy, "", "  ")
			if err == nil {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), string(b))
			}
			return err
		},
	}
	cmd.AddCommand(&cobra.Command{
		Use: "set FILE", Short: "Replace the policy (\"-\" reads it from the standard input)", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			policy, err := readPolicy(cmd, args[0])
			if err != nil {
				return err
			}
			return d.Ask(cmd, http.MethodPut, "/skein/images/policy", policy, nil)
		},
	}, &cobra.Command{
		Use: "rm", Short: "Remove the policy: services may run any image", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return d.Ask(cmd, http.MethodPut, "/skein/images/policy", struct{}{}, nil)
		},
	})
	return cmd
}

// readPolicy reads a file of JSON, however an editor has saved it.
func readPolicy(cmd *cobra.Command, file string) (json.RawMessage, error) {
	saved, err := openInput(cmd, file)
	if err != nil {
		return nil, err
	}
	defer saved.Close()

	// Read stops at its size limit. The managers' lower limit does not count white space, so it cannot be applied to the file.
	text, err := textfile.Read(file, saved)
	if err != nil {
		return nil, err
	}
	if !json.Valid(text) {
		return nil, fmt.Errorf("%s is not JSON: see \"Allow only images that you trust\" in docs/concepts/images.md", file)
	}
	return text, nil
}
