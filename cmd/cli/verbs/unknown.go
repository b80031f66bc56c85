package verbs

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// synonyms are what people say for a verb.
var synonyms = map[string][]string{
	"rm":      {"remove", "delete", "del", "revoke", "destroy", "down"},
	"ls":      {"list", "ps", "status"},
	"create":  {"add", "new", "set"},
	"add":     {"create", "new", "set"},
	"set":     {"create", "add", "update"},
	"update":  {"edit", "set", "change"},
	"inspect": {"show", "get", "describe"},
	"deploy":  {"up"},
}

// otherToolsWords are commands of Compose, Heroku, Dokku, Kamal and Fly, with ours for the same job. They replace all guesses at the root.
// Nearest must not know them: deploy --strict refuses a new stack whose name is near a command, and "app" or "proxy" is a good name.
var otherToolsWords = map[string][]string{
	"app":         {"skein status", "skein stack"},
	"apps":        {"skein status"},
	"bash":        {"skein exec"},
	"cert":        {"skein certificate"},
	"certs":       {"skein certificate"},
	"console":     {"skein exec"},
	"dashboard":   {"skein ui"},
	"destroy":     {"skein stack rm"},
	"details":     {"skein status"},
	"domain":      {"skein route"},
	"domains":     {"skein route"},
	"down":        {"skein stack stop", "skein stack rm"},
	"enter":       {"skein exec"},
	"launch":      {"skein deploy"},
	"letsencrypt": {"skein certificate"},
	"metrics":     {"skein top"},
	"open":        {"skein status", "skein ui"},
	"proxy":       {"skein route", "skein port-forward"},
	"redeploy":    {"skein deploy"},
	"releases":    {"skein stack history"},
	"server":      {"skein machine"},
	"servers":     {"skein machine"},
	"setup":       {"skein machine add"},
	"shell":       {"skein exec", "skein dev shell"},
	"ssh":         {"skein exec"},
	"ssl":         {"skein certificate"},
	"storage":     {"skein volume"},
	"url":         {"skein status"},
	"urls":        {"skein status"},
}

// Guard has a command and all groups below it refuse a word that is none of their verbs, and name the nearest one. Left alone, cobra prints
// the help and exits with 0, which a script takes for done. Call it when the tree is complete.
func Guard(cmd *cobra.Command) {
	if !cmd.HasSubCommands() {
		return
	}
	for _, sub := range cmd.Commands() {
		Guard(sub)
	}
	if !cmd.Runnable() { // cobra checks the arguments only of what it runs
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
	accepts := cmd.Args
	if accepts == nil {
		accepts = cobra.NoArgs
	}
	if accepts(cmd, []string{"word"}) != nil {
		cmd.Flags().SetInterspersed(false) // the flags behind a wrong verb are not this command's
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		err := accepts(cmd, args)
		if err != nil && len(args) > 0 {
			return unknown(cmd, args[0])
		}
		return err
	}
}

func unknown(cmd *cobra.Command, word string) error {
	text := fmt.Sprintf("%s: unknown command: %s %.100s\n\n", cmd.Root().Name(), cmd.CommandPath(), word)
	near := Nearest(cmd, word)
	if ours, ok := otherToolsWords[word]; ok && !cmd.HasParent() {
		near = ours
	}
	if len(near) > 0 {
		text += "Did you mean '" + strings.Join(near, "' or '") + "'?\n"
	}
	return errors.New(text + "Run '" + cmd.CommandPath() + " --help' for the commands there are")
}

// Nearest returns the commands below a group that a word may mean, each with its path.
func Nearest(group *cobra.Command, word string) (paths []string) {
	var deeper []string // as "service scale" for "scale"
	for _, sub := range group.Commands() {
		if !sub.IsAvailableCommand() {
			continue
		}
		if slices.Contains(synonyms[sub.Name()], word) {
			paths = append(paths, sub.CommandPath())
		}
		for _, below := range sub.Commands() {
			if below.IsAvailableCommand() && below.Name() == word {
				deeper = append(deeper, below.CommandPath())
			}
		}
	}
	if len(deeper) > 5 { // so many are no advice
		deeper = nil
	}
	// Two changes turn any short word into any other.
	for distance := 1; len(paths) == 0 && distance <= min(2, len(word)/2); distance++ {
		group.SuggestionsMinimumDistance = distance
		for _, name := range group.SuggestionsFor(word) {
			paths = append(paths, group.CommandPath()+" "+name)
		}
	}
	return append(paths, deeper...)
}
