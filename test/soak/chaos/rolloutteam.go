package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"golang.org/x/crypto/bcrypt"

	"skein/cmd/dev"
	"skein/test/soak/chaos/rules"
)

const (
	teamStack   = "team"
	teamService = "team_web"

	teamRegion     = "eu"          // only one checkout has it
	defaultBanner  = "none"        // as in the file
	checkoutSecret = "in-checkout" // no checkout learns of a rotation
	previewURL     = "http://team-test--pr.previews.test/"
)

// teamApp is what people have asked of the stack team. It is deployed by the first round that needs it, and checked after each later one.
type teamApp struct {
	deployed    bool
	banner      string
	secret      string
	hasPassword bool
}

// onTeamApp returns an operation that takes some steps on the stack team.
func onTeamApp(steps ...action) action {
	return func(ctx context.Context, r *rolloutRound) error {
		if !r.team.deployed {
			r.team.banner = defaultBanner
			if err := installTeamApp(ctx, r); err != nil {
				return err
			}
		}
		for _, step := range steps {
			if err := step(ctx, r); err != nil {
				return err
			}
		}
		return nil
	}
}

func installTeamApp(ctx context.Context, r *rolloutRound) error {
	if err := r.deployCheckout(ctx, "REGION="+teamRegion, checkoutSecret); err != nil {
		return err
	}
	r.team = teamApp{deployed: true, banner: r.team.banner, secret: checkoutSecret}
	return nil
}

// deployCheckout deploys a new version from a folder with these variables and this secret.
func (r *rolloutRound) deployCheckout(ctx context.Context, variables, secret string, flags ...string) error {
	file, err := stackTemplates.ReadFile("stacks/team.yaml")
	if err != nil {
		return err
	}
	err = errors.Join(
		r.writeFile("team.yaml", string(file)),
		r.writeFile("team.env", fmt.Sprintf("IMAGE=%s/app:1\nVERSION=%s\n%s\n", r.repo, r.newName("v"), variables)),
		r.writeFile("team-token", secret),
	)
	if err != nil {
		return err
	}
	args := []string{"deploy", "--yes", "-f", "team.yaml", "--env-file", "team.env", teamStack}
	_, err = r.insist(ctx, append(args, flags...)...)
	return err
}

func deployStaleCheckout(ctx context.Context, r *rolloutRound) error {
	return r.deployCheckout(ctx, "", checkoutSecret)
}

func setVariable(ctx context.Context, r *rolloutRound) error {
	r.team.banner = r.newName("banner")
	_, err := r.insist(ctx, "env", "set", "--stack", teamStack, "BANNER="+r.team.banner)
	return err
}

func unsetVariable(ctx context.Context, r *rolloutRound) error {
	r.team.banner = defaultBanner
	_, err := r.insist(ctx, "env", "unset", "--stack", teamStack, "BANNER")
	return err
}

func rotateTeamSecret(ctx context.Context, r *rolloutRound) error {
	r.team.secret = r.newName("secret")
	if err := r.writeFile("team-rotated", r.team.secret); err != nil {
		return err
	}
	_, err := r.insist(ctx, "secret", "update", "--detach", "team_token", "team-rotated")
	return err
}

func setRoutePassword(ctx context.Context, r *rolloutRound) error {
	hash, err := bcrypt.GenerateFromPassword([]byte(r.newName("password")), bcrypt.DefaultCost)
	if err != nil {
		return err
	}
	r.team.hasPassword = true
	_, err = r.insist(ctx, "service", "update", "--detach", "--label-add", "skein.routes.0.password=staff:"+string(hash), teamService)
	return err
}

func rollBackTeamApp(ctx context.Context, r *rolloutRound) error {
	_, err := r.insist(ctx, "stack", "rollback", teamStack)
	return err
}

func removeTeamApp(ctx context.Context, r *rolloutRound) error {
	_, err := r.insist(ctx, "stack", "rm", teamStack)
	return err
}

// previewTeamApp deploys a preview, which must have nothing of production, and removes it.
func previewTeamApp(ctx context.Context, r *rolloutRound) error {
	for _, command := range [][]string{
		{"cluster", "set", "preview.domain=previews.test"},
		{"env", "set", "--stack", teamStack, "--previews", "REGION=sandbox"},
	} {
		if _, err := r.insist(ctx, command...); err != nil {
			return err
		}
	}
	if err := r.deployCheckout(ctx, "", "for-previews", "--preview", "pr"); err != nil {
		return err
	}
	r.require(rules.OnlyAsked, eventually(ctx, patience, func() error {
		return r.checkSettings(ctx, r.console, previewURL, "sandbox "+defaultBanner, "for-previews")
	}))
	_, err := r.insist(ctx, "preview", "rm", teamStack, "pr")
	return err
}

// checkTeamApp returns an error unless every node serves the stack team as people have asked.
func (r *rolloutRound) checkTeamApp(ctx context.Context) error {
	if !r.team.deployed {
		return nil
	}
	wantStatus := http.StatusOK
	if r.team.hasPassword {
		wantStatus = http.StatusUnauthorized
	}
	for _, node := range r.Nodes {
		if err := r.checkSettings(ctx, node, "http://team.test:8081/", teamRegion+" "+r.team.banner, r.team.secret); err != nil {
			return err
		}
		response, err := r.send(ctx, node, http.MethodGet, "http://team.test/")
		if err != nil {
			return err
		}
		response.Body.Close()
		if response.StatusCode != wantStatus {
			return fmt.Errorf("without a password, team.test answers %s through %s; want %d", response.Status, node.Name, wantStatus)
		}
	}
	return nil
}

func (r *rolloutRound) checkSettings(ctx context.Context, node *dev.Node, url, variables, secret string) error {
	body, err := r.exchange(ctx, node, http.MethodGet, url)
	if err != nil {
		return err
	}
	var got rules.Answer
	if err := json.Unmarshal(body, &got); err != nil {
		return err
	}
	if got.Variables != variables || got.Secret != secret {
		return fmt.Errorf("%s runs with variables %q and secret %q; want %q and %q", url, got.Variables, got.Secret, variables, secret)
	}
	return nil
}
