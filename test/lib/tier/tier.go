// Package tier has the table that says which command runs a test. test/run and a plain "go test" both follow it.
package tier

import (
	"regexp"
	"slices"
	"strings"
)

// A Tier says which command runs a test. Each test runs whole in exactly one.
type Tier string

// The tiers.
const (
	Quick   Tier = "quick"
	CI      Tier = "ci"
	Release Tier = "release"
	// All is only a value of the flag -tier.
	All Tier = "all"
)

// InOrder lists the tiers, the quickest first.
var InOrder = []Tier{Quick, CI, Release}

// A Suite is a folder with all packages below it, or some tests of a package.
type Suite struct {
	Folder string
	// Test is a regular expression for the whole name of a top-level test.
	Test string
	Tier Tier
	// Sampled tests also play a part of their cases in the quick tier. They call Sample.
	Sampled bool
	// Needs and LongNeeds are arguments of test/setup. The latter apply with -long.
	Needs, LongNeeds string
}

// Suites has what is not quick, or needs more than the basic programs. A row with a test takes that test out of its folder's tier.
// Packages start in this order, so those that mostly wait come first: at the end of a run they would leave the processors idle.
// The quick tier has no Needs, because those name packages of Debian 12.
var Suites = []Suite{
	{Folder: "overlay", Tier: Quick},
	{Folder: "test/e2e", Test: "TestFirstLight", Tier: Quick},
	{Folder: "runtime/supervisor", Tier: Quick},
	{Folder: "manager/feature/deploy", Tier: Quick}, // It computes while those three wait.
	{Folder: "test/inproc", Tier: Quick},
	{Folder: "runtime", Tier: Quick},
	{Folder: "manager/store", Tier: Quick},
	{Folder: "test/arch", Tier: Quick},
	{Folder: "test/lib", Tier: Quick},

	{Folder: "test/e2e", Test: "TestRemovedManagersReturn", Tier: Release},
	{Folder: "test/e2e", Test: "TestLogsAreFollowed", Tier: Release},
	{Folder: "test/e2e", Test: "TestUpdatesOfEveryShape", Tier: Release},
	{Folder: "test/e2e", Test: "TestUpgradeAfterRecovery", Tier: Release, Needs: "b6e72e8f"},
	{Folder: "test/e2e", Tier: CI, Needs: "plugins"},
	{Folder: "test/data", Tier: CI, Needs: "postgresql last-release plugins"},
	{Folder: "test/apps", Tier: CI, Needs: "apps plugins"},
	{Folder: "test/deploy", Tier: CI, Needs: "plugins"},
	{Folder: "test/browser", Tier: CI, Needs: "browser postgresql"}, // It starves beside the many clusters of the first two.
	{Folder: "test/manual", Tier: CI, Needs: "postgresql plugins apps python registry", LongNeeds: "balancers replicated uploads standins"},
	{Folder: "test/anywhere", Tier: CI},
	{Folder: "test/attack", Tier: CI},
	{Folder: "test/registries", Tier: CI, Needs: "plugins"},
	{Folder: "test/walkthrough", Tier: CI, Needs: "python plugins"},
	{Folder: "test/machines", Tier: CI},

	// Real servers.
	{Folder: "cmd/cli/remote", Test: "TestSSHD.*", Tier: CI, Needs: "sshd"},
	{Folder: "manager/feature/webhook", Test: "TestPostfix.*", Tier: CI, Needs: "postfix"},
	{Folder: "agent/proxy", Test: "TestBehindHAProxy", Tier: CI, Needs: "balancers"},

	// The simulators' tests of their own checkers.
	{Folder: "test/inproc/sim/data", Test: "TestPlantedDefects.*", Tier: CI},
	{Folder: "test/inproc/sim/world", Test: "TestCheckerFindsPlantedDefects", Tier: CI},
	{Folder: "cmd/cli/machine", Test: "TestHistoriesFindPlantedDefects", Tier: CI},
	{Folder: "manager/volumes/history", Test: "TestPlantedDefectsAreFound", Tier: CI},

	// Large matrices, and long stretches of virtual time.
	{Folder: "manager/feature/deploy", Test: "TestMatrix", Tier: CI},
	{Folder: "test/arch", Test: "TestOtherPlatforms", Tier: CI},
	{Folder: "test/arch", Test: "TestLinkedModules", Tier: CI},
	{Folder: "manager/feature/answers", Test: "TestErrorRatesOfTheJudge", Tier: CI},
	{Folder: "test/inproc/certs", Test: "TestYear", Tier: CI},
	{Folder: "test/inproc/certs", Test: "TestShortLives", Tier: CI},
	{Folder: "test/inproc/session", Test: "TestHerd", Tier: CI},

	// Seeds and large tables.
	{Folder: "test/inproc/sim/data", Test: "Test.*Histories", Tier: CI, Sampled: true},
	{Folder: "test/inproc/sim/data", Test: "TestRollout.*", Tier: CI, Sampled: true},
	{Folder: "test/inproc/sim/world", Test: "TestSeeds", Tier: CI, Sampled: true},
	{Folder: "manager/orchestrator", Test: "TestSimulation", Tier: CI, Sampled: true},
	{Folder: "manager/store", Test: "TestRandomTransactions", Tier: CI, Sampled: true},
	{Folder: "manager/feature/deploy", Test: "TestMembersUnderRandomHistories", Tier: CI, Sampled: true},
	{Folder: "manager/feature/deploy", Test: "TestPlanIsWhatHappens", Tier: CI, Sampled: true},
	{Folder: "manager/feature/deploy", Test: "TestReleases", Tier: CI, Sampled: true},
	{Folder: "manager/feature/deploy", Test: "TestLimitedReleases", Tier: CI, Sampled: true},
	{Folder: "manager/feature/autoscale", Test: "TestSiteWith.*", Tier: CI, Sampled: true},
	{Folder: "manager/placement", Test: "TestWhoWaitsFitsNowhere", Tier: CI, Sampled: true},
	{Folder: "manager/store/tasktable", Test: "TestTableMatchesModel", Tier: CI, Sampled: true},
	{Folder: "cmd/cli/daemon", Test: "TestFailoverRulesInRandomHistories", Tier: CI, Sampled: true},
	{Folder: "manager/store", Test: "TestModel", Tier: CI, Sampled: true},
	{Folder: "agent/proxy", Test: "TestTransparent", Tier: CI, Sampled: true},
	{Folder: "agent/volumes/snapshot", Test: "Test.*CopyIsOfOneMoment", Tier: CI, Sampled: true},

	{Folder: "test/soak", Tier: Release},
	{Folder: "test/bench", Tier: Release},
	{Folder: "test/anywhere", Test: "TestSwitch", Tier: Release, Needs: "last-release"},
	{Folder: "test/apps", Test: "TestSmallMachines", Tier: Release, Needs: "apps"},
	{Folder: "test/apps", Test: "TestUploadsBesideADatabase", Tier: Release, Needs: "apps"},
	{Folder: "test/apps", Test: "TestOldTraefik", Tier: Release, Needs: "traefik"},
	{Folder: "test/apps", Test: "TestTargetsOutlastTheLeader", Tier: Release, Needs: "apps"},
	{Folder: "test/browser", Test: "TestViteAppLoadsDuringDeploy", Tier: Release, Needs: "browser apps vite"},
	{Folder: "test/data", Test: "TestForecast", Tier: Release},
	{Folder: "test/data", Test: "TestFolderBecomesAVolume", Tier: Release},
	{Folder: "test/data", Test: "TestSnapshotOfManager", Tier: Release},
	{Folder: "test/data", Test: "TestStopAndStart", Tier: Release},
	{Folder: "test/data", Test: "TestRedisWithoutAVolume", Tier: Release, Needs: "redis 30129a2a"},
	{Folder: "test/data", Test: "TestMariaDBTriesNewPasswords", Tier: Release, Needs: "mariadb"},
	{Folder: "test/data", Test: "TestABadReleaseBesideANewDatabase", Tier: Release, Needs: "postgresql mariadb redis"},
	{Folder: "test/data", Test: "TestAnEvacuationCarriesTheKeysOfRedis", Tier: Release, Needs: "redis"},
	{Folder: "test/data", Test: "TestSystemPaths", Tier: Release, Needs: "postgresql 30129a2a"},
	{Folder: "test/data", Test: "TestLostClients", Tier: Release, Needs: "postgresql"},
	{Folder: "test/data", Test: "TestLostZone", Tier: Release, Needs: "postgresql"},
	{Folder: "test/data", Test: "TestManagersCutOff", Tier: Release, Needs: "last-release"},
	{Folder: "test/data", Test: "TestOneOffCommands", Tier: Release, Needs: "postgresql"},
	{Folder: "test/data", Test: "TestOnlyManagerOnAFullDisk", Tier: Release},
	{Folder: "test/data", Test: "TestFromFeatureLevel9", Tier: Release, Needs: "postgresql cf4e8699 plugins"},
	{Folder: "test/data", Test: "TestBoundFoldersFromFeatureLevel11", Tier: Release, Needs: "postgresql 0fe49299 plugins"},
	{Folder: "test/data", Test: "TestHookKeepsItsPasswordThroughAnUpgrade", Tier: Release, Needs: "postgresql cf4e8699"},
	{Folder: "test/data", Test: "TestStateOfRelease", Tier: Release, Needs: "last-release f8aeab2b"},
	{Folder: "test/data", Test: "TestUpgradeByHand", Tier: Release, Needs: "cf4e8699"},
	{Folder: "test/data", Test: "TestStackOfFeatureLevel9", Tier: Release, Needs: "postgresql cf4e8699"},
	{Folder: "test/data", Test: "TestAppsFromBeforeTheirRecords", Tier: Release, Needs: "postgresql 76719064"},
	{Folder: "test/deploy", Test: "TestVendorsComposeFile", Tier: Release},
	{Folder: "test/deploy", Test: "TestALargeSiteSurvivesANodesLoss", Tier: Release},
	{Folder: "test/deploy", Test: "TestClosingAnUndeclaredPortCostsOneWait", Tier: Release},
	{Folder: "test/deploy", Test: "TestFirstStartOutlastsATightCheck", Tier: Release, Needs: "plugins"},
	{Folder: "test/machines", Test: "TestMachines", Tier: Release, Needs: "machines postgresql apps python plugins", LongNeeds: "swarm last-release netplan"},
	{Folder: "test/machines", Test: "TestRealApps", Tier: Release, Needs: "machines apps real-apps plugins"},
}

// Includes reports whether the suite has tests of the package with that import path.
func (s Suite) Includes(pkg string) bool {
	path := "skein/" + s.Folder
	return pkg == path || s.Test == "" && strings.HasPrefix(pkg, path+"/")
}

// Pattern matches the suite's test, in the syntax of -run and -skip.
func (s Suite) Pattern() string { return "^" + s.Test + "$" }

// Names reports whether the suite's pattern matches a test's name.
func (s Suite) Names(test string) bool { return regexp.MustCompile(s.Pattern()).MatchString(test) }

// IsIn reports whether a value of the flag -tier selects the suite.
func (s Suite) IsIn(wanted Tier) bool { return wanted == s.Tier || wanted == All }

func (s Suite) String() string {
	switch {
	case s.Test == "":
		return s.Folder
	case s.Sampled:
		return s.Folder + ": most cases of " + s.Test
	default:
		return s.Folder + ": " + s.Test
	}
}

// Of returns the tier of a package.
func Of(pkg string) Tier {
	row := slices.IndexFunc(Suites, func(s Suite) bool { return s.Test == "" && s.Includes(pkg) })
	if row < 0 {
		return Quick
	}
	return Suites[row].Tier
}
