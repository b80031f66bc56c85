package destination

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"skein/manager/api/backup"
	"skein/runtime/textfile"
)

const amazon = "https://s3.amazonaws.com"

// Tests have their own.
var (
	currentUser  = user.Current
	newTransport = minio.DefaultTransport
)

// client speaks with one service, with one key.
type client struct {
	*minio.Client
	endpoint, key string
}

// FindAccount finds service, region and key where AWS's tools do: in the environment, else in the profile. A machine's role is not asked for.
func FindAccount() (a backup.Account, _ error) {
	findHome()
	profile, err := readProfile()
	if err != nil {
		return a, err
	}
	a.Endpoint = cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), profile["endpoint_url"], amazon)
	u, err := addressOf(a)
	if err != nil {
		return a, err
	}
	var provider credentials.Provider = &credentials.FileAWSCredentials{}
	if os.Getenv("AWS_ACCESS_KEY_ID") != "" {
		provider = &credentials.EnvAWS{}
	}
	key, err := credentials.New(provider).GetWithContext(nil)
	if err == nil && (key.AccessKeyID == "" || key.SecretAccessKey == "") {
		err = errors.New("it has no key")
	}
	if err != nil {
		return a, fmt.Errorf("there is no key for %s: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE to a profile that has one (profile %s: %w)", a.Endpoint, profileName(), err)
	}
	a.AccessKey, a.SecretKey, a.SessionToken = key.AccessKeyID, key.SecretAccessKey, key.SessionToken
	a.Region = cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), profile["region"])
	if bundle := cmp.Or(os.Getenv("AWS_CA_BUNDLE"), profile["ca_bundle"]); bundle != "" && u.Scheme == "https" {
		if a.CA, err = readBundle(bundle); err != nil {
			return a, fmt.Errorf("AWS_CA_BUNDLE, or the profile's ca_bundle: %w", err)
		}
	}
	return a, nil
}

func addressOf(a backup.Account) (*url.URL, error) {
	u, err := url.Parse(a.Endpoint)
	if err != nil || u.Host == "" || (u.Scheme != "https" && u.Scheme != "http") || strings.Trim(u.Path, "/") != "" {
		return nil, fmt.Errorf("the endpoint %q is not the address of an S3 service: set AWS_ENDPOINT_URL to one such as https://s3.example.com", a.Endpoint)
	}
	return u, nil
}

// connect uses the bucket's account, else the one that it finds. It is called for each use, so that keys may be replaced while a program
// makes one backup after the other.
func (b Bucket) connect() (*client, error) {
	a := b.account
	if a == (backup.Account{}) {
		var err error
		if a, err = FindAccount(); err != nil {
			return nil, err
		}
	}
	u, err := addressOf(a)
	if err != nil {
		return nil, err
	}
	transport, err := trusting(a.CA, u.Scheme == "https")
	if err != nil {
		return nil, err
	}
	creds := credentials.NewStaticV4(a.AccessKey, a.SecretKey, a.SessionToken)
	c, err := minio.New(u.Host, &minio.Options{Creds: creds, Secure: u.Scheme == "https", Region: a.Region, Transport: releasing{transport, b.meter}})
	if err != nil {
		return nil, fmt.Errorf("the endpoint %q: %w", a.Endpoint, err)
	}
	return &client{c, a.Endpoint, a.AccessKey}, nil
}

// findHome gives a system service the HOME that it lacks. The library looks there for keys and logins, and so do credential processes.
func findHome() {
	if _, err := os.UserHomeDir(); err == nil {
		return
	}
	if u, err := currentUser(); err == nil {
		_ = os.Setenv("HOME", u.HomeDir)
	}
}

func readBundle(path string) (string, error) {
	text, err := textfile.ReadFile(path)
	if err == nil && !x509.NewCertPool().AppendCertsFromPEM(text) {
		err = fmt.Errorf("%s has no certificate in PEM", path)
	}
	return string(text), err
}

// trusting returns a transport that trusts some certificates beside the system's.
func trusting(certificates string, secure bool) (*http.Transport, error) {
	t, err := newTransport(secure)
	if err != nil || certificates == "" || !secure {
		return t, err
	}
	system, _ := x509.SystemCertPool() // nil where there is none
	t.TLSClientConfig.RootCAs = cmp.Or(t.TLSClientConfig.RootCAs, system, x509.NewCertPool())
	t.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(certificates))
	return t, nil
}

func profileName() string { return cmp.Or(os.Getenv("AWS_PROFILE"), "default") }

// readProfile returns the profile's settings in AWS's configuration file. None: there is no such file or profile.
func readProfile() (map[string]string, error) {
	path := os.Getenv("AWS_CONFIG_FILE")
	if path == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return nil, nil // a service without a home has the environment
		}
		path = filepath.Join(home, ".aws", "config")
	}
	file, err := ini.Load(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read AWS's configuration %s: %w", path, err)
	}
	name := profileName()
	if name != "default" {
		name = "profile " + name
	}
	section, err := file.GetSection(name)
	if err != nil {
		return nil, nil
	}
	profile := section.KeysHash()
	if services := profile["services"]; services != "" {
		// Read anew with nesting. The profile is read without, since providers have it nest its own endpoint_url under s3.
		if file, err = ini.LoadSources(ini.LoadOptions{AllowNestedValues: true}, path); err != nil {
			return nil, fmt.Errorf("read AWS's configuration %s: %w", path, err)
		}
		for _, line := range file.Section("services " + services).Key("s3").NestedValues() {
			if key, value, _ := strings.Cut(line, "="); strings.TrimSpace(key) == "endpoint_url" {
				profile["endpoint_url"] = strings.TrimSpace(value)
			}
		}
	}
	return profile, nil
}

// explain adds to a service's answer what a user can do about it.
func (c *client) explain(err error) error {
	if err == nil {
		return nil
	}
	var said minio.ErrorResponse
	if !errors.As(err, &said) || said.Code == "" {
		return fmt.Errorf("%s: %w", c.endpoint, err)
	}
	fix := ""
	switch said.Code {
	case minio.NoSuchBucket:
		fix = "there is no such bucket: make it, or set AWS_ENDPOINT_URL to the service that has it"
	case minio.NoSuchKey:
		fix = "there is no such object"
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidTokenId", "InvalidToken", "ExpiredToken":
		fix = "the key " + c.key + " is not taken: check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or the profile"
	case minio.AccessDenied:
		fix = "the key " + c.key + " may not do that: allow it to get, put, list and delete objects and to abort uploads there"
	case "AuthorizationHeaderMalformed", "InvalidRegion", "PermanentRedirect":
		fix = "the bucket is in another region: set AWS_REGION"
		if said.Region != "" {
			fix += " to " + said.Region
		}
	case "RequestTimeTooSkewed":
		fix = "this machine's clock is wrong: set it"
	case "SlowDown", "ServiceUnavailable", "InternalError":
		fix = "the service is busy or out of order: try again later"
	}
	if fix == "" {
		return fmt.Errorf("%s answers %s: %q", c.endpoint, said.Code, said.Message)
	}
	return fmt.Errorf("%s: %s (%s: %q)", c.endpoint, fix, said.Code, said.Message)
}
