// This file asks docker's credential helpers, programs called docker-credential-NAME, for a registry's credential. Clouds have such
// helpers for their registries, whose passwords last for hours only. It keeps nothing.

package login

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/moby/moby/api/types/registry"

	"skein/runtime/errkind"
)

const (
	helperTimeout   = 30 * time.Second
	maxHelperAnswer = 64 << 10
	maxName         = 64
	// tokenUser is what helpers answer as user when the secret is an identity token.
	tokenUser = "<token>"
)

var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`)

// withoutMetadata has the libraries of the clouds not ask a metadata address who this machine is.
var withoutMetadata = []string{"AWS_EC2_METADATA_DISABLED=true", "NO_GCE_CHECK=true", "GCE_METADATA_HOST=127.0.0.1:1"}

// CheckHelper refuses what is no name of a helper.
func CheckHelper(name string) error {
	if len(name) > maxName || !validName.MatchString(name) {
		return errkind.Invalid("credential helper %.100q: want the NAME of a program docker-credential-NAME, as ecr-login", name)
	}
	return nil
}

// AskHelper asks the helper name for the credential of the registry host. Only with cloudIdentity may it ask the cloud's metadata address. Errors
// do not repeat what the helper said on its output, which may be a secret.
func AskHelper(ctx context.Context, name, host string, cloudIdentity bool) (registry.AuthConfig, error) {
	var none registry.AuthConfig
	if err := CheckHelper(name); err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, helperTimeout)
	defer cancel()
	if host == "docker.io" {
		host = "https://index.docker.io/v1/" // docker's key for it
	}
	program := "docker-credential-" + name
	cmd := exec.CommandContext(ctx, program, "get")
	cmd.Stdin = strings.NewReader(host)
	cmd.WaitDelay = time.Second
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &bounded{&out, maxHelperAnswer}, &bounded{&errs, 500}
	if !cloudIdentity {
		cmd.Env = append(os.Environ(), withoutMetadata...)
	}
	if err := cmd.Run(); err != nil {
		return none, errkind.Unavailable("credential helper %s on the leading manager gives none for %s: %v: %q", program, host, err, strings.TrimSpace(errs.String()))
	}
	var said struct{ Username, Secret string }
	if json.Unmarshal(out.Bytes(), &said) != nil || said.Secret == "" {
		return none, errkind.Unavailable("credential helper %s on the leading manager answers %s with something that is no credential", program, host)
	}
	if said.Username == tokenUser {
		return registry.AuthConfig{IdentityToken: said.Secret}, nil
	}
	return registry.AuthConfig{Username: said.Username, Password: said.Secret}, nil
}

// bounded takes so many bytes and then fails, which ends the program.
type bounded struct {
	w    io.Writer
	left int
}

func (b *bounded) Write(p []byte) (int, error) {
	if len(p) > b.left {
		return 0, fmt.Errorf("more than is allowed")
	}
	b.left -= len(p)
	return b.w.Write(p)
}
