package apps

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"skein/test/lib/lab"
)

// Production's credentials, which neither CI nor a reader may ever see.
const (
	firstStripeKey  = "sk_live_4f9c2a71d8e0"
	secondStripeKey = "sk_live_b63e07c5a912"
	firstMailToken  = "mail-7d1e94c03b58"
	secondMailToken = "mail-e28a5f6719cd"
)

// TestTeamsDay has an admin, a deployer and CI work on one app. A step notes in d.production what it has asked for. After each step the
// running app must have exactly that: its variables, its secret, its route's password and its rows.
func TestTeamsDay(t *testing.T) {
	t.Parallel()
	d := newDay(t)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"the admin deploys with .env", d.firstDeploy},
		{"the admin rotates the secret", d.rotateSecret},
		{"the admin puts a password on the route", d.protectRoute},
		{"the deployer deploys without .env, and with the old secret", d.deployWithoutVariables},
		{"the deployer sets a variable without a checkout", d.setVariable},
		{"CI and a reader try to reach production", d.exceedRoles},
		{"the admin enables the masking hook by mistake", d.maskByMistake},
		{"CI deploys a masked preview", d.deployPreview},
		{"the admin deploys with the old .env", d.deployWithOldVariables},
		{"the deployer rolls back to the first deploy", d.rollBack},
		{"CI removes the preview", func() { d.ci.run("preview rm shop pr-1") }},
	} {
		t.Log("STEP:", step.name)
		step.run()
		d.checkProduction()
		d.placeOrder()
	}
}

func (d *day) firstDeploy() {
	d.admin.write(".env", "BANNER=welcome\nSTRIPE_KEY="+firstStripeKey)
	d.admin.write("mail_token.txt", firstMailToken)
	d.admin.at("v1").run("deploy")
	d.production = appState{Version: "v1", Banner: "welcome", StripeKey: firstStripeKey, MailToken: firstMailToken, Orders: []string{}}
}

func (d *day) rotateSecret() {
	d.admin.typing(secondMailToken).run("secret update shop_mail_token -")
	d.production.MailToken = secondMailToken
	d.lab.Eventually(lab.Patience, "the new secret is rolled out", func() (bool, string) {
		state := d.lab.Must(0, "service", "inspect", "--format", "{{with .UpdateStatus}}{{.State}}{{end}}", "shop_web")
		return state == "completed", state
	})
}

func (d *day) protectRoute() {
	d.password = "open sesame"
	hash := strings.TrimSpace(d.admin.typing(d.password).run("route password " + routeUser))
	d.admin.run("service update --detach --route shop.test:8000,password=" + hash + " shop_web")
	d.lab.Eventually(lab.Patience, "the proxy has the password", func() (bool, string) { return d.asksForPassword(), "the route is open" })
}

func (d *day) deployWithoutVariables() {
	d.deployer.write("mail_token.txt", firstMailToken)
	printed := d.deployer.at("v2").run("deploy")
	d.production.Version = "v2"
	d.wantMentions(printed, "--restore-secret")
	if strings.Contains(printed, "STRIPE_KEY") || strings.Contains(printed, "BANNER") {
		d.t.Errorf("a deploy without .env is routine, but it warns:\n%s", printed)
	}
}

func (d *day) setVariable() {
	elsewhere := d.deployer
	elsewhere.folder = d.t.TempDir()
	elsewhere.run("env set --stack shop STRIPE_KEY=" + secondStripeKey)
	d.production.StripeKey = secondStripeKey
	d.wantMentions(d.admin.run("env ls"), "STRIPE_KEY", "BANNER", d.deployer.name)
}

func (d *day) exceedRoles() {
	for _, outsider := range []person{d.ci, d.reader} {
		outsider.write("mail_token.txt", "mail-for-tests")
		outsider.refused("env set --stack shop BANNER=mine")
		outsider.refused("env set --stack shop --previews BANNER=mine")
		outsider.at("mine").refused("deploy --no-build")
		outsider.refused("stack rollback shop")
		// Some of these are allowed, but none may show a value.
		for _, line := range []string{
			"env ls --stack shop --show-credentials",
			"plan --no-build --show-credentials",
			"service inspect shop_web",
			"service history --show-credentials shop_web",
			"deploy ls --format json",
		} {
			printed, _ := outsider.try(line)
			d.wantNoCredentials(printed)
		}
	}
}

func (d *day) maskByMistake() {
	d.wantMentions(d.admin.at("v2").refused("deploy --profile preview"), "mask")
}

func (d *day) deployPreview() {
	d.deployer.run("backup run")

	// A preview from a checkout with production's key could charge real customers.
	careless := d.admin
	careless.variables = []string{"VERSION=pr", "STRIPE_KEY=" + secondStripeKey}
	d.wantMentions(careless.refused("deploy --preview careless"), "STRIPE_KEY")

	d.deployer.run("env set --previews STRIPE_KEY=sk_test_0")

	// Production's password was set by hand, so the file would give the preview an open copy of the site.
	d.wantMentions(d.ci.at("pr").refused("deploy --preview pr-1 --from-backup postgres"), "--allow shop.test")
	d.wantNoCredentials(d.ci.at("pr").run("deploy --preview pr-1 --from-backup postgres --allow shop.test"))
	d.wantNoCredentials(d.ci.run("env ls --stack shop--pr-1 --show-credentials"))

	const host = "shop-test--pr-1.previews.test"
	d.fetch("POST", host+"/orders", "a test order")
	orders := append(slices.Repeat([]string{"masked"}, len(d.production.Orders)), "a test order")
	d.checkState(host, appState{Version: "pr", StripeKey: "sk_test_0", MailToken: "mail-for-tests", Orders: orders})
}

func (d *day) deployWithOldVariables() {
	printed := d.admin.at("v3").run("deploy")
	d.production.Version = "v3"
	d.wantMentions(printed, "STRIPE_KEY")
}

// rollBack goes to a revision that had the old key, the old secret and no password.
func (d *day) rollBack() {
	d.deployer.run("stack rollback --to 1 shop")
	d.production.Version = "v1"
}

func (d *day) placeOrder() {
	order := fmt.Sprint("customer ", len(d.production.Orders))
	d.fetch("POST", "shop.test/orders", order)
	d.production.Orders = append(d.production.Orders, order)
}

func (d *day) wantMentions(printed string, names ...string) {
	d.t.Helper()
	for _, name := range names {
		if !strings.Contains(printed, name) {
			d.t.Errorf("the command does not mention %s", name)
		}
	}
}

func (d *day) wantNoCredentials(printed string) {
	d.t.Helper()
	for _, credential := range []string{firstStripeKey, secondStripeKey, firstMailToken, secondMailToken} {
		if strings.Contains(printed, credential) {
			d.t.Errorf("the command shows production's %s", credential)
		}
	}
}
