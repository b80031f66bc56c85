package login

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// awsKey signs requests. Token is only in temporary ones.
type awsKey struct {
	ID     string `json:"AccessKeyId"`
	Secret string `json:"SecretAccessKey"`
	Token  string `json:"Token"`
}

// ecrAPI returns the host that gives out a registry's passwords. It is of the registry's kind: with FIPS, or for IPv6.
func ecrAPI(registry string) (host, region string) {
	_, rest, _ := strings.Cut(registry, ".dkr")
	parts := strings.SplitN(rest[1:], ".", 3) // ecr or ecr-fips, the region, the domain
	service, region, domain := parts[0], parts[1], parts[2]
	if cloud, dualStack := strings.CutPrefix(domain, "on."); dualStack {
		domain = "api." + cloud
	} else if service == "ecr" {
		service = "api.ecr"
	}
	return service + "." + region + "." + domain, region
}

// ecr asks for the password of a registry, which is good for twelve hours.
func (c *Client) ecr(ctx context.Context, host string, key awsKey) (token, error) {
	endpoint, region := ecrAPI(host)
	const body = "{}"
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+endpoint+"/", strings.NewReader(body))
	if err != nil {
		return token{}, err
	}
	r.Header.Set("Content-Type", "application/x-amz-json-1.1")
	r.Header.Set("X-Amz-Target", "AmazonEC2ContainerRegistry_V20150921.GetAuthorizationToken")
	r = sign(r, body, key, region)
	var out struct {
		AuthorizationData []struct {
			AuthorizationToken string
			ExpiresAt          float64
		}
	}
	if err := ask(c.web, r, &out); err != nil {
		return token{}, err
	}
	if len(out.AuthorizationData) == 0 {
		return password("", "", 0)
	}
	b, err := base64.StdEncoding.DecodeString(out.AuthorizationData[0].AuthorizationToken)
	if err != nil {
		return password("", "", 0)
	}
	user, secret, _ := strings.Cut(string(b), ":")
	return password(user, secret, max(0, time.Unix(int64(out.AuthorizationData[0].ExpiresAt), 0).Sub(c.now())))
}

// ecrMachine does the same with the key of the machine's role.
func (c *Client) ecrMachine(ctx context.Context, host string) (token, error) {
	var session, role string
	var key awsKey
	const roles = "/latest/meta-data/iam/security-credentials/"
	err := c.askMachine(ctx, http.MethodPut, "/latest/api/token", http.Header{"X-Aws-Ec2-Metadata-Token-Ttl-Seconds": {"60"}}, &session)
	header := http.Header{"X-Aws-Ec2-Metadata-Token": {session}}
	if err == nil {
		err = c.askMachine(ctx, http.MethodGet, roles, header, &role)
	}
	if err == nil {
		err = c.askMachine(ctx, http.MethodGet, roles+url.PathEscape(role), header, &key)
	}
	if err != nil {
		return token{}, err
	}
	return c.ecr(ctx, host, key)
}

// sign returns a request to the service ecr with AWS's signature, version 4.
func sign(r *http.Request, body string, key awsKey, region string) *http.Request {
	// Without this header the signer leaves the body unsigned, which only S3 accepts.
	r.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	return signer.SignV4WithServiceType(*r, key.ID, key.Secret, key.Token, region, "ecr")
}
