package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/folder"
)

// shortNames lists the verbs that take "web" for shop_web in the folder of shop. Docker's verbs for services keep to full names.
var shortNames = map[string]folder.ShortNames{
	"alert silence add": {Also: folder.Stacks | folder.Nodes | folder.Hosts | folder.Volumes},
	"autoscale inspect": {All: true},
	"container cp":      {All: true, WithPath: true, Also: folder.Containers},
	"container exec":    {Also: folder.Containers},
	"container run":     {Flag: "like"},
	"cp":                {All: true, WithPath: true, Also: folder.Containers},
	"cron history":      {},
	"cron inspect":      {All: true},
	"cron logs":         {},
	"cron run":          {},
	"exec":              {Also: folder.Containers},
	"freeze":            {All: true},
	"grep":              {From: 1, All: true},
	"logs":              {Also: folder.Containers | folder.Stacks, SharesList: true},
	"port-forward":      {Also: folder.Containers},
	"rebalance":         {},
	"requests":          {Also: folder.Stacks | folder.Hosts},
	"restart":           {All: true, Also: folder.Containers | folder.Stacks},
	"rollback":          {Also: folder.Stacks},
	"route inspect":     {All: true, Also: folder.Hosts},
	"run":               {Flag: "like"},
	"scale":             {All: true, Also: folder.Stacks, SharesList: true},
	"service abort":     {},
	"service history":   {},
	"service promote":   {},
	"status":            {Also: folder.Stacks, SharesList: true},
	"top":               {Flag: "service"},
	"unfreeze":          {All: true},
	"why":               {Also: folder.Stacks | folder.Nodes | folder.Hosts},
}

// defaultToApp lists the verbs whose argument is the folder's app by default, with what goes before its name. Logs, rollback and backup run
// see to that themselves. Docker's restart and stack rm have no default: a script's empty variable must not stop an app.
var defaultToApp = map[string]string{
	"deploy attach":  "",
	"deploy cancel":  "",
	"deploy inspect": "",
	"stack diff":     "",
	"stack history":  "",
	"stack lock":     "",
	"stack rollback": "",
	"stack unlock":   "",
	"why":            "stack/",
}

// addFolderNames wraps verbs that are complete otherwise.
func addFolderNames(root *cobra.Command, d daemon.Client) {
	for path, prefix := range defaultToApp {
		c := descendant(root, path)
		run := c.RunE
		folder.DefaultToApp(d, c, func(cmd *cobra.Command, app string) error { return run(cmd, []string{prefix + app}) })
	}
	for path, names := range shortNames {
		names.AddTo(d, descendant(root, path))
	}
}

func descendant(c *cobra.Command, path string) *cobra.Command {
	for name := range strings.FieldsSeq(path) {
		c = child(c, name)
	}
	return c
}
