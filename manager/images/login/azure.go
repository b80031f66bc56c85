package login

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

const (
	azureTokens   = "https://login.microsoftonline.com/"
	azureAudience = "https://containerregistry.azure.net"
	azureUser     = "00000000-0000-0000-0000-000000000000" // whose password is a token
	azureLife     = time.Hour                              // three by default, but the answer does not say
)

// servicePrincipal asks the directory for a token of an application, and the registry for one of its own, good for three hours.
func (c *Client) servicePrincipal(ctx context.Context, host, tenant, application, secret string) (token, error) {
	conf := clientcredentials.Config{ClientID: application, ClientSecret: secret, Scopes: []string{azureAudience + "/.default"},
		TokenURL: azureTokens + url.PathEscape(tenant) + "/oauth2/v2.0/token", AuthStyle: oauth2.AuthStyleInParams}
	t, err := conf.Token(c.oauth(ctx))
	if err != nil {
		return token{}, err
	}
	return c.exchange(ctx, host, t.AccessToken)
}

// azureMachine does the same with the machine's managed identity.
func (c *Client) azureMachine(ctx context.Context, host string) (token, error) {
	var out struct {
		Token string `json:"access_token"`
	}
	path := "/metadata/identity/oauth2/token?" + url.Values{"api-version": {"2018-02-01"}, "resource": {azureAudience}}.Encode()
	if err := c.askMachine(ctx, http.MethodGet, path, http.Header{"Metadata": {"true"}}, &out); err != nil {
		return token{}, err
	}
	return c.exchange(ctx, host, out.Token)
}

func (c *Client) exchange(ctx context.Context, host, access string) (token, error) {
	var out struct {
		Token string `json:"refresh_token"`
	}
	if err := c.post(ctx, "https://"+host+"/oauth2/exchange", url.Values{"grant_type": {"access_token"}, "service": {host}, "access_token": {access}}, &out); err != nil {
		return token{}, err
	}
	return password(azureUser, out.Token, azureLife)
}
