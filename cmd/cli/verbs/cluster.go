package verbs

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/setting"
	"skein/manager/api/site"
)

const optionPrefix = "skein."

// ClusterCommands returns cluster, freeze, unfreeze and decision.
func ClusterCommands(d daemon.Client) []*cobra.Command {
	options := &cobra.Command{Use: "cluster", Short: "Show and change the options of the cluster"}
	options.AddCommand(listClusterOptions(d), setClusterOptions(d), unsetClusterOptions(d))
	freeze := switchCommand(d, "freeze", "Stop what the cluster decides by itself, for services or for all")
	unfreeze := switchCommand(d, "unfreeze", "Let the cluster decide by itself again")
	return []*cobra.Command{options, freeze, unfreeze, decisionCommand(d)}
}

type option struct{ Name, Value string }

func listClusterOptions(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List the options that are set", Args: cobra.NoArgs}
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var cluster swarm.Swarm
		if err := d.Get(cmd, "/swarm", &cluster); err != nil {
			return err
		}
		var list []option
		options := optionsOf(cluster.Spec)
		for _, name := range slices.Sorted(maps.Keys(options)) {
			if strings.HasPrefix(name, optionPrefix) {
				list = append(list, option{name, options[name]})
			}
		}
		return output.Table[option]{Header: []string{"NAME", "VALUE"}, Row: func(o option) []string { return []string{o.Name, o.Value} }}.Print(cmd.OutOrStdout(), o, list)
	}
	return cmd
}

func fullOptionName(name string) string { return optionPrefix + strings.TrimPrefix(name, optionPrefix) }

func completeOptions(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return clusterOptionNames(), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}

func setClusterOptions(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME=VALUE [NAME=VALUE...]", Short: `Set options; "skein." in front of a name may be left out`, Args: cobra.MinimumNArgs(1),
		Example: "skein cluster set rebalance=join node.down-grace=30s\nskein cluster set encryption=on", ValidArgsFunction: completeOptions,
	}
	dry := cmd.Flags().Bool("dry-run", false, "Show the plan of encryption=on or off, and change nothing")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		set := map[string]string{}
		for _, arg := range args {
			name, value, ok := strings.Cut(arg, "=")
			if !ok {
				return fmt.Errorf("option %q has no value: want NAME=VALUE", arg)
			}
			set[fullOptionName(name)] = value
		}
		setting.Normalize(setting.Cluster, set)
		want := set[site.LabelEncryption]
		change := func(labels map[string]string) error {
			maps.Copy(labels, set)
			if want != "" {
				delete(labels, site.LabelSwitchedBack) // the owner has chosen now
			}
			return nil
		}
		if want != "on" && want != "off" {
			if *dry {
				return errors.New("--dry-run: only encryption=on and encryption=off have a plan")
			}
			return changeOptions(cmd, d, change)
		}
		nodes, err := readNodes(cmd, d)
		if err != nil {
			return err
		}
		if err := planSwitch(cmd.OutOrStdout(), nodes, want); err != nil {
			return err
		}
		if *dry {
			fmt.Fprintf(cmd.OutOrStdout(), "Nothing was changed: encryption between nodes is %s.\n", nodes[0].Encryption)
			return nil
		}
		if err := changeOptions(cmd, d, change); err != nil {
			return err
		}
		return awaitSwitch(cmd, d, want)
	}
	return cmd
}

func unsetClusterOptions(d daemon.Client) *cobra.Command {
	return &cobra.Command{
		Use: "unset NAME [NAME...]", Short: "Return options to their defaults", Args: cobra.MinimumNArgs(1), ValidArgsFunction: completeOptions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeOptions(cmd, d, func(labels map[string]string) error {
				for _, name := range args {
					if _, ok := labels[fullOptionName(name)]; !ok {
						return fmt.Errorf(`option %q is not set: see "skein cluster ls"`, name)
					}
					delete(labels, fullOptionName(name))
				}
				return nil
			})
		},
	}
}

// changeOptions changes the labels of the cluster.
func changeOptions(cmd *cobra.Command, d daemon.Client, change func(labels map[string]string) error) error {
	docker, err := d.Docker(cmd)
	if err != nil {
		return err
	}
	return daemon.RunUntilInSequence(cmd, func() error {
		now, err := docker.Client().SwarmInspect(cmd.Context(), client.SwarmInspectOptions{})
		if err != nil {
			return err
		}
		spec := now.Swarm.Spec
		options := optionsOf(spec)
		if err := cmp.Or(change(options), setOptions(&spec, options)); err != nil {
			return err
		}
		return d.Ask(cmd, http.MethodPost, fmt.Sprint("/swarm/update?version=", now.Swarm.Version.Index), spec, nil)
	})
}
