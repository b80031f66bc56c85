package verbs

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api/account"
)

const tokensPath = "/skein/tokens"

// TokenCommand is `skein token`.
func TokenCommand(d daemon.Client) *cobra.Command {
	var req account.TokenRequest
	var dir string
	create := &cobra.Command{
		Use: "create USER [--cert-dir DIR | --node NODE]", Short: "Make a token and print its secret, or else its id", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var t account.NewToken
			if req.User = args[0]; dir != "" {
				t, err = createCertificate(d, cmd, req, dir)
			} else {
				err = d.Ask(cmd, http.MethodPost, tokensPath+"/create", req, &t)
			}
			if err == nil {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), cmp.Or(t.Secret, t.ID))
			}
			return err
		},
	}
	create.ValidArgsFunction = completeUsers(d)
	f := create.Flags()
	f.StringVar(&dir, "cert-dir", "", "Make a client certificate for TCP, in this new directory (DOCKER_CERT_PATH)")
	f.StringVar(&req.Node, "node", "", "Let everybody on this worker's socket act as the user, without a secret")
	f.DurationVar(&req.TTL, "ttl", 0, "How long it is good, as 24h; 0: until it is removed")
	f.StringVar(&req.Description, "description", "", "A word on what it is for")
	cmd := &cobra.Command{Use: "token", Short: "Manage the tokens and client certificates of users"}
	cmd.AddCommand(create, daemon.ListCommand(d, "List tokens, without their secrets", tokensPath, userTokenTable),
		removeCommand(d, "rm TOKEN-ID [TOKEN-ID...]", "Revoke tokens, and end their open streams", tokensPath))
	return cmd
}

// createCertificate makes a key and a certificate here, and registers the certificate. The token decides how long it is good.
func createCertificate(d daemon.Client, cmd *cobra.Command, req account.TokenRequest, dir string) (t account.NewToken, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return t, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return t, err
	}
	cert := &x509.Certificate{
		Subject: pkix.Name{CommonName: req.User}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(20, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if req.Certificate, err = x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key); err != nil {
		return t, err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return t, fmt.Errorf("--cert-dir wants a new directory: %w", err)
	}
	if err := d.Ask(cmd, http.MethodPost, tokensPath+"/create", req, &t); err != nil {
		return t, errors.Join(err, os.Remove(dir))
	}
	for name, block := range map[string]*pem.Block{
		"ca.pem":   {Type: "CERTIFICATE", Bytes: t.Authority},
		"cert.pem": {Type: "CERTIFICATE", Bytes: req.Certificate},
		"key.pem":  {Type: "PRIVATE KEY", Bytes: keyDER},
	} {
		if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600); err != nil {
			return t, fmt.Errorf(`%w: revoke the certificate with "skein token rm %s"`, err, t.ID)
		}
	}
	fmt.Fprintln(cmd.ErrOrStderr(), tryCertificate(d, cmd, dir, t.APIAddr))
	return t, nil
}

var userTokenTable = output.Table[account.Token]{
	Header: []string{"ID", "USER", "KIND", "CREATED", "EXPIRES", "DESCRIPTION"},
	Row: func(t account.Token) []string {
		return []string{t.ID, t.User, strings.TrimSpace(t.Kind + " " + t.Node), t.CreatedAt.Format(time.RFC3339), expiry(&t.ExpiresAt), t.Description}
	},
}
