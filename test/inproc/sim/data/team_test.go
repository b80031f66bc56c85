package data

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"skein/test/seeds"
)

const defaultTeams = 20

var teams = flag.Uint64("teams", defaultTeams, "how many histories of a team")

// teamVariant marks the scripts in which several people share the stack.
const teamVariant = "team"

func generateTeamScript(seed uint64) script {
	random := rand.New(rand.NewPCG(seed, 6))
	s := script{
		seed:     seed,
		nodes:    1 + random.IntN(3),
		replicas: 1 + random.IntN(2),
		order:    oneOf(random, "default", "start-first", "stop-first"),
		variant:  teamVariant,
	}
	for range 10 {
		next := step{
			after: oneOf(random, 100*time.Millisecond, 2*time.Second, 6*time.Second, 25*time.Second, 25*time.Second),
			verb: oneOf(random, "deploy", "deploy", "deploy", "deploy", "env-set", "env-set", "env-set", "env-unset", "rotate", "rotate",
				"password", "password", "stack-rollback", "stack-rollback", "preview", "mask", "stack-rm", "leader", "reboot", "cut"),
		}
		switch next.verb {
		case "deploy":
			next.target = oneOf(random, withEnvFile, withoutEnvFile, withoutEnvFile, slowBuild, olderClient)
			next.value = oneOf(random, good, good, good, crashes)
		case "env-set":
			next.target = oneOf(random, apiKey, banner)
			next.value = oneOf(random, good, good, good, crashes)
		case "leader":
			next.target = "away"
			next.value = oneOf(random, "1", "7")
		case "reboot", "cut":
			next.target = fmt.Sprint("n", random.IntN(s.nodes))
			next.value = oneOf(random, "2", "10")
		}
		s.steps = append(s.steps, next)
	}
	return s
}

func TestTeamHistories(t *testing.T) {
	counts := map[string]int{}
	seeds.Teams.Play(t, *from, *teams, judgeScripts(generateTeamScript, counts))
	t.Logf("took place: %v", counts)
	for _, name := range []string{"deploy", "env-set", "env-unset", "rotate", "password", "stack-rollback", "preview", "stack-rm", "variable taken back"} {
		if *teams >= defaultTeams && counts[name] == 0 {
			t.Errorf("no history has %q", name)
		}
	}
}

const (
	blanksVariables defect = "a checkout without .env blanks variables"
	folderWins      defect = "the folder wins over env set"
	restoresSecret  defect = "a deploy brings a rotated secret back"
	dropsPassword   defect = "a file without a password removes it"
	masksProduction defect = "a masking hook is an ordinary one"
	sharesVariables defect = "variables for previews are set in production"
)

func TestPlantedDefectsOfTeams(t *testing.T) {
	for _, planted := range []defect{blanksVariables, folderWins, restoresSecret, dropsPassword, masksProduction, sharesVariables} {
		t.Run(string(planted), func(t *testing.T) {
			const most = 200
			for seed := range uint64(most) {
				s := generateTeamScript(seed)
				if s.breaks(t, planted, onlyWhenAsked) && !s.breaks(t, "", onlyWhenAsked) {
					t.Logf("found by seed %d", seed)
					return
				}
			}
			t.Errorf("%d histories show no violation", most)
		})
	}
}
