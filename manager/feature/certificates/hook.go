package certificates

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

const (
	presentTimeout = 10 * time.Minute // the hook waits for DNS to spread the record
	cleanupTimeout = time.Minute
	maxHookOutput  = 4 << 10
)

// Check refuses a DNS hook that is no program, or that another user than root or the daemon's own could change or replace.
func (c Config) Check() error {
	if c.DNSHook == "" {
		return nil
	}
	_, err := c.hookPath()
	return err
}

// hookPath returns the path of the checked hook, without symbolic links.
func (c Config) hookPath() (string, error) {
	if !filepath.IsAbs(c.DNSHook) {
		return "", fmt.Errorf("--acme-dns-hook %q: want an absolute path", c.DNSHook)
	}
	path, err := filepath.EvalSymlinks(c.DNSHook)
	if err == nil {
		_, err = exec.LookPath(path)
	}
	for p := path; err == nil && p != "/"; p = filepath.Dir(p) {
		err = checkOwner(p)
	}
	if err != nil {
		return "", fmt.Errorf("--acme-dns-hook: %w", err)
	}
	return path, nil
}

func checkOwner(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	owner, sticky := int(info.Sys().(*syscall.Stat_t).Uid), info.IsDir() && info.Mode()&os.ModeSticky != 0
	if owner != 0 && owner != os.Geteuid() || info.Mode()&0o022 != 0 && !sticky {
		return fmt.Errorf("other users than root can change %s: use chown root and chmod go-w", path)
	}
	return nil
}

// publishTXT stores the value first, so that any leader can have it removed.
func (j *job) publishTXT(ctx context.Context, c acme.Challenge) error {
	j.Order.TXT = c.DNS01KeyAuthorization()
	if err := j.save(ctx); err != nil {
		return err
	}
	err := j.runHook(ctx, "present", presentTimeout)
	if err != nil {
		j.FailedChallenge = c.Type
	}
	return err
}

func (j *job) withdrawTXT(ctx context.Context) {
	if j.Order.TXT == "" {
		return
	}
	if err := j.runHook(ctx, "cleanup", cleanupTimeout); err != nil {
		j.Log.Warn("the TXT record of a challenge may be left over", "host", j.name, "error", err)
	}
}

// runHook keeps the hook's output out of its error: it may hold the DNS provider's token, and readers of the stack see the error.
func (j *job) runHook(ctx context.Context, verb string, limit time.Duration) error {
	path, err := j.cfg.hookPath()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var output tail
	cmd := exec.CommandContext(ctx, path, verb, "_acme-challenge."+strings.TrimPrefix(j.name, "*.")+".", j.Order.TXT)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = "/", &output, &output, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	switch err = cmd.Run(); {
	case cmd.ProcessState == nil:
		return fmt.Errorf("start the DNS hook: %w: a script needs a #! line, Unix line ends and no byte order mark", err)
	case cmd.ProcessState.Success():
		return nil
	case ctx.Err() != nil:
		err = fmt.Errorf("it has %s: %w", limit, ctx.Err())
	}
	j.Log.Warn("the DNS hook failed", "host", j.name, "verb", verb, "error", err, "output", string(output))
	return fmt.Errorf("the DNS hook failed (%w): its output is in the leader's log", err)
}

// tail keeps the end of what is written.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	*t = append(*t, p...)
	*t = (*t)[max(0, len(*t)-maxHookOutput):]
	return len(p), nil
}
