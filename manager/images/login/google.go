package login

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"time"

	"golang.org/x/oauth2/jwt"

	"skein/runtime/errkind"
)

const (
	googleTokens = "https://oauth2.googleapis.com/token"
	googleScope  = "https://www.googleapis.com/auth/cloud-platform.read-only"
	googleUser   = "oauth2accesstoken" // whose password is a token
)

// googleKey asks for a token, good for an hour, with the key file of a service account.
func (c *Client) googleKey(ctx context.Context, user, file string) (token, error) {
	b := []byte(file)
	var err error
	if user == "_json_key_base64" {
		b, err = base64.StdEncoding.DecodeString(file)
	}
	var key struct {
		Email string `json:"client_email"`
		ID    string `json:"private_key_id"`
		Key   string `json:"private_key"`
	}
	if err == nil {
		err = json.Unmarshal(b, &key)
	}
	if block, _ := pem.Decode([]byte(key.Key)); err != nil || key.Email == "" || block == nil {
		return token{}, errkind.Invalid("the password for user %s must be the JSON key file of a service account", user)
	}
	conf := jwt.Config{Email: key.Email, PrivateKeyID: key.ID, PrivateKey: []byte(key.Key), Scopes: []string{googleScope}, TokenURL: googleTokens}
	t, err := conf.TokenSource(c.oauth(ctx)).Token()
	if err != nil {
		return token{}, err
	}
	return password(googleUser, t.AccessToken, max(0, t.Expiry.Sub(c.now())))
}

// googleMachine asks for a token of the machine's service account.
func (c *Client) googleMachine(ctx context.Context) (token, error) {
	var out struct {
		Token   string `json:"access_token"`
		Seconds int32  `json:"expires_in"`
	}
	if err := c.askMachine(ctx, http.MethodGet, "/computeMetadata/v1/instance/service-accounts/default/token", http.Header{"Metadata-Flavor": {"Google"}}, &out); err != nil {
		return token{}, err
	}
	return password(googleUser, out.Token, time.Duration(out.Seconds)*time.Second)
}
