package verbs

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/input"
	"skein/cmd/cli/output"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/runtime/textfile"
)

const registriesPath = "/skein/registries"

func registryLogin(d daemon.Client) *cobra.Command {
	var req endpoint.ClusterLogin
	var stdin bool
	cmd := &cobra.Command{
		Use: "login HOST", Short: "Store a registry credential that the cluster's services pull with", Args: cobra.ExactArgs(1),
		Long: `The cluster keeps the credential encrypted. A node asks the managers for it each time that it pulls the image of a task that it has; other nodes
do not get it. "skein login" is for this machine's own pulls and pushes.

Registries of Amazon, Google and Azure take passwords that last for hours. With a key of the cloud the leading manager gets a new one for each pull.`,
		Example: `  skein registry login -u deploy registry.example:5000
  skein registry login -u ACCESS-KEY-ID 123456789012.dkr.ecr.eu-west-1.amazonaws.com
  skein registry login --helper ecr-login 123456789012.dkr.ecr.eu-west-1.amazonaws.com`,
		RunE: func(cmd *cobra.Command, args []string) error {
			req.Host = args[0]
			switch {
			case req.Helper != "" && (req.Username != "" || stdin):
				return errors.New("--helper brings its own user name and password: leave them out")
			case req.CloudIdentity && (req.Username != "" || stdin):
				return errors.New("--cloud-identity takes the place of a user name and password: leave them out")
			case req.Helper == "" && req.Username == "" && !req.CloudIdentity:
				return errors.New("want a user name with --username, a credential helper with --helper, or --cloud-identity")
			case req.Username != "":
				var err error
				if req.Password, err = readPassword(cmd, stdin); err != nil {
					return err
				}
			}
			if err := d.Ask(cmd, http.MethodPost, registriesPath, req, nil); err != nil {
				return err
			}
			if isECRPassword(req) {
				fmt.Fprintln(cmd.ErrOrStderr(), ecrPasswordWarning)
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "The cluster has a credential for %s.\n", req.Host)
			return err
		},
	}
	f := cmd.Flags()
	f.StringVarP(&req.Username, "username", "u", "", "User name")
	f.BoolVar(&stdin, "password-stdin", false, "Read the password from standard input")
	f.StringVar(&req.Helper, "helper", "", "Have managers ask the program docker-credential-HELPER, which must be on each of them")
	f.BoolVar(&req.CloudIdentity, "cloud-identity", false, "Let the managers, or the helper, use the machine's identity from the cloud's metadata service")
	return cmd
}

const ecrPasswordWarning = `WARNING: Amazon ECR's password for the user AWS lasts twelve hours. After that, nodes cannot pull and deploys miss new images.
For a login that lasts, pass an access key's ID as the user, or --cloud-identity. See "Use Amazon ECR" in docs/guides/registries.md.`

// isECRPassword reports whether a login has the output of "aws ecr get-login-password". It is no error: CI may log in before each deploy.
func isECRPassword(login endpoint.ClusterLogin) bool {
	// The managers also take a registry's URL.
	address := strings.ToLower(login.Host)
	if _, afterScheme, hasScheme := strings.Cut(address, "://"); hasScheme {
		address = afterScheme
	}
	host, _, _ := strings.Cut(address, "/")

	return login.Username == "AWS" && api.CloudOf(host) == "aws"
}

// maxPassword is more than any registry takes; some take a whole key file.
const maxPassword = 12 << 10

func readPassword(cmd *cobra.Command, stdin bool) (string, error) {
	var b []byte
	var err error
	switch {
	case stdin:
		b, err = textfile.Read("the password", cmd.InOrStdin())
	case term.IsTerminal(int(os.Stdin.Fd())):
		fmt.Fprint(cmd.ErrOrStderr(), "Password: ")
		b, err = input.Password(cmd.Context())
		fmt.Fprintln(cmd.ErrOrStderr())
	default:
		return "", errors.New("no terminal to ask for the password: give it with --password-stdin")
	}
	password := strings.TrimRight(string(b), "\r\n")
	switch {
	case err != nil:
		return "", err
	case password == "":
		return "", errors.New("the password is empty")
	case len(b) > maxPassword:
		return "", fmt.Errorf("the password is longer than %d bytes", maxPassword)
	}
	return password, nil
}

func registryLogout(d daemon.Client) *cobra.Command {
	return &cobra.Command{
		Use: "logout HOST", Short: "Remove the cluster's credential for a registry", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return d.Ask(cmd, http.MethodDelete, registriesPath+"/"+url.PathEscape(args[0]), nil, nil)
		},
	}
}

var registryTable = output.Table[endpoint.ClusterRegistry]{
	Header: []string{"REGISTRY", "USER", "HELPER", "SET"},
	Row: func(r endpoint.ClusterRegistry) []string {
		return []string{r.Host, r.Username, r.Helper, r.UpdatedAt.Local().Format(time.DateTime)}
	},
}
