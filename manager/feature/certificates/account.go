package certificates

import (
	"cmp"
	"context"
	"net/mail"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"skein/manager/api/certificate"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	registerTimeout = 25 * time.Second
	adviceEnable    = "an admin turns it on with: skein certificate acme set DIRECTORY --accept-terms"
)

func (k *keeper) account() (doc store.Document[account], _ error) {
	err := k.Store.View(func(tx store.ReadTx) { doc = accounts.Get(tx, accountName) })
	return doc, err
}

func (k *keeper) showAccount(context.Context, feature.Request) (certificate.ACME, error) {
	doc, err := k.account()
	return doc.Value.ACME, err
}

// disable keeps the account: CAA records and raised rate limits may name it.
func (k *keeper) disable(ctx context.Context, _ feature.Request) (certificate.ACME, error) {
	doc, err := k.account()
	if err != nil || !doc.Value.Enabled {
		return doc.Value.ACME, err
	}
	doc.Value.Enabled = false
	return doc.Value.ACME, k.commit(ctx, accounts.Expect(accountName, doc.Version), accounts.Put(accountName, doc.Value))
}

// enable registers while the admin waits, so that wrong settings are refused and never stored.
func (k *keeper) enable(ctx context.Context, r feature.Request, req certificate.ACMERequest) (certificate.ACME, error) {
	if err := normalize(&req); err != nil {
		return certificate.ACME{}, err
	}
	old, err := k.account()
	if err != nil {
		return certificate.ACME{}, err
	}
	// A binding may be good for one account only: do not spend it on a cluster that cannot store the account.
	if err := k.commit(ctx, accounts.Delete("")); err != nil {
		return certificate.ACME{}, err
	}
	a := account{ACME: certificate.ACME{
		Enabled: true, Settings: req.Settings, AcceptedBy: cmp.Or(r.Author.User, "root"), AcceptedAt: time.Now().UTC(),
	}}
	if old.Value.Directory == req.Directory && req.EABKeyID == "" {
		a.Key, a.Account = old.Value.Key, old.Value.Account
	} else if a.Key, err = newKey(); err != nil {
		return certificate.ACME{}, err
	}
	if err := k.register(ctx, &a, req); err != nil {
		return certificate.ACME{}, errkind.Invalid("ACME directory %s: %s", req.Directory, explain(err))
	}
	return a.ACME, k.commit(ctx, accounts.Expect(accountName, old.Version), accounts.Put(accountName, a))
}

func normalize(req *certificate.ACMERequest) error {
	if u, err := url.Parse(req.Directory); err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil || len(req.Directory) > 1000 {
		return errkind.Invalid("invalid ACME directory: want https://HOST/PATH")
	}
	if a, err := mail.ParseAddress(req.Email); req.Email != "" && (err != nil || a.Address != req.Email) {
		return errkind.Invalid("invalid email address %.100q: want NAME@DOMAIN", req.Email)
	}
	for i, c := range req.Challenges {
		if !slices.Contains(allChallenges, c) || slices.Index(req.Challenges, c) < i {
			return errkind.Invalid("invalid challenge %.100q: want %s, each at most once", c, strings.Join(allChallenges, ", "))
		}
	}
	// CAs hand out both alphabets of base64, with and without padding.
	req.EABKey = strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(strings.TrimSpace(req.EABKey))
	if (req.EABKeyID == "") != (req.EABKey == "") {
		return errkind.Invalid("an external account binding needs both --eab-key-id and --eab-key-file")
	}
	if len(req.Root) == 0 {
		return nil
	}
	var b bundle
	if err := b.read(req.Root); err != nil {
		return errkind.Invalid("--ca-root: %v", err)
	}
	if len(b.keys) > 0 {
		return errkind.Invalid("--ca-root: it holds a private key: give only the CA's certificate")
	}
	req.Root = encodeChain(b.certs)
	return nil
}

// register makes the account or updates its contact, and fills in its URL and the terms.
func (k *keeper) register(ctx context.Context, a *account, req certificate.ACMERequest) error {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	c, err := k.connect(*a)
	if err != nil {
		return err
	}
	defer c.close()
	dir, err := c.GetDirectory(ctx)
	if err != nil {
		return err
	}
	meta := cmp.Or(dir.Meta, &acme.DirectoryMeta{})
	a.Terms = meta.TermsOfService
	switch _, known := meta.Profiles[req.Profile]; {
	case !req.AcceptTerms:
		return errkind.Invalid("read the CA's terms (%s) and agree with --accept-terms", cmp.Or(a.Terms, "its directory names none"))
	case req.Profile != "" && !known:
		return errkind.Invalid("the CA has no profile %.100q: it offers %q", req.Profile, sortedKeys(meta.Profiles))
	}
	if req.Email != "" {
		c.account.Contact = []string{"mailto:" + req.Email}
	}
	if a.Account != "" {
		_, err := c.GetAccount(ctx, acme.Account{PrivateKey: c.account.PrivateKey})
		if err == nil && req.Email != "" {
			_, err = c.UpdateAccount(ctx, c.account)
			return err
		}
		if !refused(err) {
			return err
		}
		if a.Key, err = newKey(); err != nil { // the CA has lost or closed the account
			return err
		}
		a.Account = ""
		return k.register(ctx, a, req)
	}
	if req.EABKeyID != "" {
		if err := c.account.SetExternalAccountBinding(ctx, c.Client, acme.EAB{KeyID: req.EABKeyID, MACKey: req.EABKey}); err != nil {
			return err
		}
	} else if meta.ExternalAccountRequired {
		return errkind.Invalid("the CA wants an external account binding: give --eab-key-id and --eab-key-file")
	}
	c.account.TermsOfServiceAgreed = true
	made, err := c.NewAccount(ctx, c.account)
	a.Account = made.Location
	return err
}
