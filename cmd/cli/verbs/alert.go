package verbs

import (
	"cmp"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/alert"
	"skein/manager/api/printable"
	"skein/runtime/textfile"
)

const receiversPath = "/skein/receivers"

var alertTable = output.Table[alert.Alert]{
	Header: []string{"ID", "KIND", "OBJECT", "STATE", "FIRED", "MESSAGE"},
	Row: func(a alert.Alert) []string {
		if a.Silenced {
			a.State = "silenced"
		} else if a.PartOf.ID != "" {
			a.State += ", part of " + a.PartOf.ID
		}
		return []string{a.ID, a.Kind, a.Object, a.State, printable.Time(a.FiredAt), a.Message}
	},
}

var receiverTable = output.Table[alert.Receiver]{
	Header: []string{"NAME", "SERVER", "TO", "KINDS", "STACKS"},
	Row: func(r alert.Receiver) []string {
		if r.Heartbeat != 0 {
			r.Kinds = []string{"a heartbeat every " + r.Heartbeat.String()}
		}
		return []string{r.Name, r.URL, strings.Join(r.To, ","), cmp.Or(strings.Join(r.Kinds, ","), "all"), cmp.Or(strings.Join(r.Stacks, ","), "all")}
	},
}

// AlertCommand is "alert".
func AlertCommand(d daemon.Client) *cobra.Command {
	remove := removeCommand(d, "rm NAME [NAME...]", "Remove receivers", receiversPath)
	remove.Aliases = []string{"remove"}
	receiver := &cobra.Command{Use: "receiver", Short: "Send alerts by webhook or mail"}
	receiver.AddCommand(daemon.ListCommand(d, "List receivers", receiversPath, receiverTable), setReceiver(d), remove,
		eachCommand(d, "test NAME [NAME...]", "Send a test message, and wait until it is taken", http.MethodPost, receiversPath, "/test"))
	cmd := &cobra.Command{Use: "alert", Short: "Show what needs attention, and choose who is told"}
	cmd.AddCommand(listAlerts(d), receiver, silenceCommand(d))
	return cmd
}

func listAlerts(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Aliases: []string{"list"}, Short: "List the alerts that fire", Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions}
	o, all := output.ListFlags(cmd), cmd.Flags().BoolP("all", "a", false, "Also show silenced and resolved alerts, and those that are part of another")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var list []alert.Alert
		if err := d.Get(cmd, fmt.Sprint("/skein/alerts?all=", *all), &list); err != nil {
			return err
		}
		return alertTable.Print(cmd.OutOrStdout(), o, list)
	}
	return cmd
}

func setReceiver(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME URL|-", Short: "Add or replace a receiver; with - the URL is read from standard input", Args: cobra.ExactArgs(2),
		ValidArgsFunction: daemon.Complete(d, receiversPath, func(r alert.Receiver) string { return r.Name }),
		Long: `Add or replace a receiver. With - the URL is read from standard input.

A webhook's format follows from its host. To choose one, end the URL with #format=NAME, such as teams, json, discord or google-chat.`,
		Example: `  skein alert receiver set chat https://chat.example.com/hooks/TOKEN
  skein alert receiver set team 'https://relay.example.com/TOKEN#format=teams'
  skein alert receiver set ops smtp://USER:PASSWORD@mail.example.com:587 --from skein@example.com --to ops@example.com`,
	}
	var r alert.Receiver
	cmd.Flags().StringVar(&r.From, "from", "", "Sender of mail")
	cmd.Flags().StringSliceVar(&r.To, "to", nil, "Recipients of mail")
	root := cmd.Flags().String("ca-root", "", "PEM file with the certificate of the mail server, or of its CA, to trust instead of the system's")
	cmd.Flags().BoolVar(&r.Insecure, "insecure", false, "Do not check the mail server's certificate, even with a password")
	cmd.Flags().DurationVar(&r.Heartbeat, "heartbeat", 0, "Send no alerts, but a sign of life so often, to a service that tells you when it stops")
	cmd.Flags().StringSliceVar(&r.Kinds, "kind", nil, "Send only these: "+strings.Join(alert.Kinds(), ", "))
	cmd.Flags().StringSliceVar(&r.Stacks, "stack", nil, "Send only the alerts of these stacks; 'shop--*' are the previews of shop")
	_ = cmd.RegisterFlagCompletionFunc("kind", cobra.FixedCompletions(alert.Kinds(), cobra.ShellCompDirectiveNoFileComp))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if r.URL = args[1]; r.URL == "-" {
			text, err := textfile.Read("standard input", cmd.InOrStdin())
			if err != nil {
				return err
			}
			r.URL = strings.TrimSpace(string(text))
		}
		if *root != "" {
			var err error
			if r.Root, err = readCertificates(*root); err != nil {
				return fmt.Errorf("--ca-root: %w", err)
			}
		}
		if err := d.Ask(cmd, http.MethodPost, receiversPath+"/"+url.PathEscape(args[0])+"/set", r, nil); err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), args[0])
		return nil
	}
	return cmd
}

// readCertificates leaves out all else in a file, such as the server's key.
func readCertificates(path string) (certificates string, _ error) {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return "", err
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates += string(pem.EncodeToMemory(block))
		}
	}
	if certificates == "" {
		return "", fmt.Errorf("%s has no certificate in PEM", path)
	}
	return certificates, nil
}
