package manual

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"skein/cmd/dev"
	"skein/test/lib/images"
	"skein/test/lib/lab"
	"skein/test/lib/skip"
	"skein/test/lib/tier"
	"skein/test/lib/unpacked"
	"skein/test/manual/shown"
)

var long = flag.Bool("long", false, "also the slow pages")

// slow are the pages that run only with -long.
var slow = []string{"start/from-compose", "start/from-docker", "start/one-machine", backupsPage, "guides/canary", "guides/cluster-volumes", balancersPage, "guides/previews", severalAppsPage, "guides/standby", "guides/volumes", "guides/zones", databasesPage, uploadsPage, compromisePage}

func isSlow(name string) bool { return isRecipe(name) || slices.Contains(slow, name) }

// databasesPage needs images that only "test/run -long" makes, and restarts its cluster several times.
const databasesPage = "guides/replicated-databases"

// backupsPage restores a database a dozen times, loses its cluster, and upgrades the database.
const backupsPage = "guides/backups"

// balancersPage runs HAProxy and keepalived.
const balancersPage = "guides/high-availability"

// ciPage runs Debian's registry.
const ciPage = "guides/ci"

// pythonPages make an image of Python from the Debian packages that test/run downloads.
var pythonPages = []string{"start/tutorial", "start/from-compose", "guides/daily-work", "guides/staging", transcriptsPage, severalAppsPage}

// transcriptsPage has the whole output of deploys of the tutorial's app, and of a larger stack.
const transcriptsPage = "guides/deploy-output"

// uploadsPage runs Django and an S3 server, and waits for the failover of each of three machines.
const uploadsPage = "guides/uploads"

// s3Pages upload files to a real S3 server.
var s3Pages = []string{uploadsPage, "frameworks/django", "frameworks/laravel", "frameworks/rails"}

// severalAppsPage runs Django, nginx and PostgreSQL, first under docker compose.
const severalAppsPage = "guides/several-apps"

// compromisePage is followed on three clusters in turn.
const compromisePage = "operate/compromise"

// pageEnv names the page in the process that runs it.
const pageEnv = "MANUAL_PAGE"

// compareWord is the argument by which a page's script has this program compare shown output, the next argument, with standard input.
const compareWord = "compare-output"

func compareOutput(shownText string) error {
	printed, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	return shown.Check(shownText, string(printed))
}

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == compareWord {
		if err := compareOutput(os.Args[2]); err != nil {
			fmt.Println("FAILED:", err)
			os.Exit(1)
		}
		return
	}
	if os.Getenv(pageEnv) != "" {
		os.Exit(m.Run())
	}
	_ = flag.Set("test.parallel", "5") // they mostly wait; the command line overrides it
	tier.SkipLater(m, "test/manual")
	os.Exit(lab.Main(m))
}

// TestPages gives each page a cluster of its own: most call their app "shop", and many change the whole cluster.
func TestPages(t *testing.T) {
	if name := os.Getenv(pageEnv); name != "" {
		follow(t, name)
		return
	}
	lab.NeedRoot(t)
	tools := makeTools(t)
	for _, name := range pages(t) {
		if program(t, name) != "" && (*long || !isSlow(name)) {
			t.Run(filepath.Base(name), func(t *testing.T) {
				t.Parallel()
				runApart(t, name, tools)
			})
		}
	}
}

// makeTools returns a directory with what all pages share: programs, and the files of PostgreSQL's image.
func makeTools(t *testing.T) string {
	for _, name := range []string{"age", "busybox", "curl", "docker", "git", "jq", "openssl", "restic", "script", "zstd"} {
		if _, err := exec.LookPath(name); err != nil {
			skip.NeedsSetup(t, "needs the program %s", name)
		}
	}
	dir := t.TempDir()
	_, err := images.PostgreSQL(t.Context(), dir, unpacked.Tree(t, unpacked.PostgreSQL))
	check(t, err)
	check(t, lab.BuildSkein(filepath.Join(dir, "skein")))
	if *long {
		check(t, images.Build(t.Context(), filepath.Join(dir, "loopdisk"), "skein/test/data/loopdisk"))
	}

	for _, name := range []string{"library.sh", "recipes.sh"} {
		library, err := os.ReadFile(name) // read here, so that go test drops its cached result after a change
		check(t, err)
		check(t, os.WriteFile(filepath.Join(dir, name), library, 0o600))
	}
	return dir
}

// standinVariables returns the variables by which test/setup says where the stand-ins for official images are.
func standinVariables(t *testing.T) []string {
	variables := slices.DeleteFunc(os.Environ(), func(v string) bool { return !strings.HasPrefix(v, "SKEIN_STANDIN_") })
	if len(variables) == 0 {
		t.Skip("needs the stand-ins for official images, which test/run -long makes")
	}
	return variables
}

// runApart runs this test again for one page, in a network without a way out, with its own mounts and none of the user's settings.
func runApart(t *testing.T, name, tools string) {
	limit := 5 * lab.Patience
	replicatedImages := os.Getenv("SKEIN_REPLICATED_PACKAGES")
	if name == databasesPage {
		if replicatedImages == "" {
			t.Skip("needs SKEIN_REPLICATED_PACKAGES, which test/run -long sets")
		}
		limit *= 3
	}
	if name == backupsPage || name == uploadsPage || name == compromisePage || name == severalAppsPage || isRecipe(name) {
		limit *= 3
	}
	path := tools + ":" + os.Getenv("PATH")
	if name == balancersPage {
		path = unpacked.Launchers(unpacked.Tree(t, unpacked.Balancers)) + ":" + path
	}
	if name == ciPage {
		path = unpacked.Launchers(unpacked.Tree(t, unpacked.Registry)) + ":" + path
	}
	page, err := filepath.Abs(pageFile(name))
	check(t, err)
	repository, err := filepath.Abs("../..")
	check(t, err)
	cluster := fmt.Sprintf("m%05x", crc32.ChecksumIEEE([]byte(page))>>12) // checkouts can test at once
	check(t, dev.Down(cluster))                                           // of a run that was killed
	home := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestPages$")
	cmd.Env = []string{pageEnv + "=" + name, "PAGE=" + page, "REPOSITORY=" + repository, "CLUSTER=" + cluster, "TOOLS=" + tools, "HOME=" + home, "TMPDIR=" + home,
		"PATH=" + path, "SKEIN_DEV_DIR=" + dev.Root(), "GORACE=" + os.Getenv("GORACE"), "REPLICATED_IMAGES=" + replicatedImages,
		"DOCKER_HOST=unix://" + home + "/no-cluster-yet", "PLUGINS=" + os.Getenv("DOCKER_CONFIG"), fmt.Sprint("PATIENCE=", lab.Patience.Seconds())}
	if slices.Contains(pythonPages, name) {
		for _, variable := range []string{"SKEIN_APPS_PACKAGES", "SKEIN_PYTHON_PACKAGES"} {
			if os.Getenv(variable) == "" {
				t.Skip("needs " + variable + ", which test/run sets")
			}
			cmd.Env = append(cmd.Env, variable+"="+os.Getenv(variable))
		}
	}
	if name == uploadsPage {
		for _, variable := range []string{"SKEIN_APPS_PACKAGES", "SKEIN_DJANGO_LIBRARIES"} {
			if os.Getenv(variable) == "" {
				t.Skip("needs " + variable + ", which test/run -long sets")
			}
			cmd.Env = append(cmd.Env, variable+"="+os.Getenv(variable))
		}
	}
	if slices.Contains(s3Pages, name) {
		programs := os.Getenv("SKEIN_S3_PROGRAMS")
		if programs == "" {
			t.Skip("needs SKEIN_S3_PROGRAMS, which test/run -long sets on a machine that has micromamba")
		}
		cmd.Env = append(cmd.Env, "SKEIN_S3_PROGRAMS="+programs)
	}
	if isRecipe(name) {
		cmd.Env = append(cmd.Env, standinVariables(t)...)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	said, err := cmd.CombinedOutput()
	t.Logf("%s", said)
	if err != nil {
		t.Errorf("%s: %v", pageFile(name), err)
	}
	check(t, dev.Down(cluster))
	for _, left := range dev.Leftovers(cluster) {
		t.Errorf("left behind: %s", left)
	}
}

// ownMachine lets a page write to /etc, /mnt and /srv. It drops the copies of other clusters' mounts, which would keep those alive.
const ownMachine = `
findmnt -rno TARGET | grep -e ^/run/netns/ -e "^$SKEIN_DEV_DIR/" | tac | xargs -r umount -l 2>/dev/null || true
mount -t tmpfs tmpfs /mnt
mount -t tmpfs tmpfs /srv
mkdir /mnt/etc /mnt/work
mount -t overlay overlay -o lowerdir=/etc,upperdir=/mnt/etc,workdir=/mnt/work /etc
rm -rf /etc/hosts /etc/resolv.conf /etc/skein /etc/docker /etc/cdi
echo nameserver 127.0.0.1 >/etc/resolv.conf
ip link set lo up
ip address add ` + internet + ` dev lo
`

// follow is the process that runApart starts.
func follow(t *testing.T, name string) {
	mine, _ := os.Readlink("/proc/self/ns/mnt")
	if parents, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", os.Getppid())); err != nil || parents == mine {
		t.Fatalf("%s is set, but this process has the machine's mounts: unset it", pageEnv)
	}
	bash := func(script string, env ...string) {
		cmd := exec.Command("bash", "-ec", script)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = os.Getenv("HOME"), append(os.Environ(), env...), os.Stdout, os.Stdout
		check(t, cmd.Run())
	}
	self, err := os.Executable()
	check(t, err)
	bash(ownMachine)
	bash(`. "$TOOLS/library.sh"; . "$TOOLS/recipes.sh"`+"\n"+program(t, name)+"\nrequire_true_output", append(serveInternet(t), "TEST_PROGRAM="+self)...)
}
