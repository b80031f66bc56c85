package build_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"skein/runtime/build"
	"skein/runtime/build/client"
	"skein/test/lib/skip"
)

type files = map[string]string

// TestDockerfile has a case for each instruction and flag. What steps print is in the build's output.
func TestDockerfile(t *testing.T) {
	n := withBase(t)
	web := httptest.NewServer(webFiles(t))
	defer web.Close()
	host, off := newRegistry(t), httptest.NewServer(nil)
	off.Close()
	down := strings.TrimPrefix(off.URL, "http://")
	two := t.TempDir()
	write(t, two, files{"other": "FROM base\nCOPY . /x\nRUN cd /x; echo *", "other.dockerignore": "a\nother*\n.*", ".dockerignore": "b", "a": "", "b": ""})
	for _, tc := range []struct {
		name  string
		files files
		o     client.Options
		says  []string // in the output, or in the error if err is set
		lacks string
		err   bool
		step  func(build.Step) bool // true for the last step
	}{
		{name: "copy and run", files: files{"Dockerfile": "FROM base\nWORKDIR /w\nCOPY a d/b ./\nRUN cat a b; pwd", "a": "text of a;", "d/b": "text of b;"}, says: []string{"text of a;text of b;/w"}},
		{name: "heredocs", files: files{"Dockerfile": "FROM base\nCOPY <<one <<two /\nfirst\none\nsecond\ntwo\nRUN <<E\necho $(cat /one /two)\nE"}, says: []string{"first second"}},
		{name: "arguments and environment", files: files{"Dockerfile": "ARG B=base\nFROM $B\nARG A=1 C=3\nENV E=$A$C\nRUN echo E=$E A=${A:+set}"}, o: client.Options{Args: files{"A": "2"}}, says: []string{"E=23 A=set"}},
		{name: "user and shell", files: files{"Dockerfile": "FROM base\nUSER app\nSHELL [\"/bin/sh\", \"-ec\"]\nRUN id -u; echo $0 $-"}, says: []string{"1000"}, step: func(s build.Step) bool { return s.Process.User == "app" && s.Process.Args[1] == "-ec" }},
		{name: "stages", files: files{"Dockerfile": "FROM base AS a\nRUN echo from-a >/a\nFROM base AS b\nRUN echo from-b >/b\nFROM base\nCOPY --from=a /a /\nCOPY --from=b /b /\nRUN cat /a /b"}, says: []string{"from-a", "from-b"}},
		{name: "stages run side by side", files: files{"Dockerfile": "FROM base AS a\nRUN " + meets("a", "b") + "\nFROM base AS b\nRUN " + meets("b", "a") + "\nFROM base\nCOPY --from=a /a /\nCOPY --from=b /b /\nRUN cat /a /b"}, says: []string{"met b", "met a"}},
		{name: "flags of COPY", files: files{"Dockerfile": "FROM base\nCOPY --chown=app:app --chmod=640 --exclude=**/*.log --parents d/e /x/\nCOPY --link one /y/\nRUN cd /; stat -c '%n %a %U' $(find x y -type f)", "d/e/f": "", "d/e/g.log": "", "one": ""},
			says: []string{"x/d/e/f 640 app", "y/one 644 root"}, lacks: "x/d/e/g.log"},
		{name: "target", files: files{"Dockerfile": "FROM base AS a\nRUN echo in-a\nFROM a\nRUN exit 1"}, o: client.Options{Target: "a"}, says: []string{"in-a"}},
		{name: "bind mount from a stage", files: files{"Dockerfile": "FROM base AS a\nRUN mkdir /d /d/e; echo below >/d/e/f; ln -s /etc /d/out\nFROM base\nRUN --mount=type=bind,from=a,source=/d/e,target=/m cat /m/f; touch /m/x || echo read-only"}, says: []string{"below", "read-only"}},
		{name: "bind mount of the context", files: files{"Dockerfile": "FROM base\nRUN --mount=type=bind,source=one,target=/file --mount=type=bind,target=/all,rw cat /file /all/one; touch /all/x && echo writable", "one": "1;"}, says: []string{"1;1;writable"}},
		{name: "a bind mount cannot leave its source", files: files{"Dockerfile": "FROM base AS a\nRUN ln -s / /out\nFROM base\nRUN --mount=type=bind,from=a,source=/out/etc,target=/m ls /m"}, says: []string{"passwd"}, lacks: "shadow"},
		{name: "tmpfs mount", files: files{"Dockerfile": "FROM base\nRUN --mount=type=tmpfs,target=/t,size=1m echo x >/t/f"},
			step: func(s build.Step) bool {
				return s.Mounts[0].Type == "tmpfs" && slices.Contains(s.Mounts[0].Options, "size=1048576")
			}},
		{name: "mount points stay out of layers", files: files{"Dockerfile": "FROM base\nRUN --mount=type=tmpfs,target=/t --mount=type=cache,target=/c true\nRUN ls -d /t /c /etc/hosts || true"}, says: []string{"/t: No such", "/c: No such"}},
		{name: "secrets", files: files{"Dockerfile": "FROM base\nRUN --mount=type=secret,id=one --mount=type=secret,id=two,env=TWO,required cat /run/secrets/one; echo $TWO; echo /run/secrets*"}, o: client.Options{Secrets: []string{"id=one,src=" + writeFile(t, "secret 1;"), "id=two,src=" + writeFile(t, "secret 2")}}, says: []string{"secret 1;secret 2"}},
		{name: "required secret is missing", files: files{"Dockerfile": "FROM base\nRUN --mount=type=secret,id=one,required cat /run/secrets/one"}, err: true, says: []string{"secret one: not found"}},
		{name: "archive", files: files{"Dockerfile": "FROM base\nADD a.tar /x/\nCOPY a.tar /y/\nRUN cat /x/in/it; ls /y", "a.tar": tarOf(t, "in/it", "was packed;")}, says: []string{"was packed;a.tar"}},
		{name: "URL", files: files{"Dockerfile": "FROM base\nADD " + web.URL + "/file /x/\nRUN cat /x/file"}, says: []string{"from the web"}},
		{name: "URL with a wrong checksum", files: files{"Dockerfile": "FROM base\nADD --checksum=sha256:" + strings.Repeat("0", 64) + " " + web.URL + "/file /x/"}, err: true, says: []string{"digest mismatch"}},
		{name: "URL of nothing", files: files{"Dockerfile": "FROM base\nADD " + web.URL + "/nothing /x/"}, err: true, says: []string{web.URL + "/nothing", "404 Not Found", "check the address"}},
		{name: "git repository", files: files{"Dockerfile": "FROM base\nADD " + web.URL + "/repo.git#main /x/\nRUN cat /x/readme"}, says: []string{"from git"}},
		{name: "context from git", files: files{}, o: client.Options{Context: web.URL + "/repo.git#main"}, says: []string{"readme in context: from git"}},
		{name: "ignored files", files: files{"Dockerfile": "FROM base\nCOPY . /x\nRUN cd /x; echo *", ".dockerignore": "\ufeff*.log\r\n!keep.log\r\nDockerfile\r\n.dockerignore", "a.log": "", "keep.log": "", "b": ""}, says: []string{"b keep.log\n"}, lacks: "a.log"},
		{name: "ignored files of one Dockerfile", o: client.Options{Context: two, Dockerfile: two + "/other"}, says: []string{"b\n"}, lacks: "a b"},
		{name: "Windows line ends and BOM", files: files{"Dockerfile": "\ufeffFROM base\r\nRUN echo one \\\r\n  two\r\n"}, says: []string{"one two"}},
		{name: "UTF-16", files: files{"Dockerfile": inUTF16("FROM base\r\nCOPY . /x\r\nRUN cd /x; echo has *; wc -c .dockerignore\r\n"), ".dockerignore": inUTF16("D*\r\n"), "a": ""},
			says: []string{"has a\n", "10 .dockerignore"}},
		{name: "UTF-16 that no client has decoded", o: client.Options{Context: "-", Stdin: strings.NewReader(tarOf(t, "Dockerfile", inUTF16("FROM base\r\n")))},
			err: true, says: []string{"dockerfile parse error on line 1: unknown instruction"}},
		{name: "further contexts", files: files{"Dockerfile": "FROM base\nCOPY --from=more f /\nRUN cat /f"}, o: client.Options{Contexts: files{"more": filepath.Dir(writeFile(t, "more"))}}, says: []string{"more"}},
		{name: "syntax line", files: files{"Dockerfile": "# syntax=docker/dockerfile:1.7-labs\nFROM base\nRUN echo fine"}, says: []string{"fine"}},
		{name: "foreign syntax", files: files{"Dockerfile": "# syntax=example.com/other\nFROM base"}, err: true, says: []string{"only docker/dockerfile is built in"}},
		{name: "no network", files: files{"Dockerfile": "FROM base\nRUN --network=none true"}, step: func(s build.Step) bool { return s.Network == "none" }},
		{name: "network by flag", files: files{"Dockerfile": "FROM base\nRUN true"}, o: client.Options{Network: "none", NoCache: true}, step: func(s build.Step) bool { return s.Network == "none" }},
		{name: "host network", files: files{"Dockerfile": "FROM base\nRUN true"}, o: client.Options{Network: "host", NoCache: true}, step: func(s build.Step) bool { return s.Network == "host" }},
		{name: "further hosts", files: files{"Dockerfile": "FROM base\nRUN cat /etc/hosts"}, o: client.Options{Hosts: []string{"db:10.1.2.3", "v6:2001:db8::1"}}, says: []string{"10.1.2.3\tdb", "2001:db8::1\tv6"}},
		{name: "limits", files: files{"Dockerfile": "FROM base\nRUN true"}, o: client.Options{NoCache: true, Ulimits: []string{"nofile=77:99"}, Resources: files{"memory": "67108864", "cpuquota": "50000", "cpusetcpus": "0"}},
			step: func(s build.Step) bool {
				return s.Resources == build.Resources{MemoryBytes: 64 << 20, CPUQuota: 50000, CPUs: "0"} && s.Ulimits[0] == build.Ulimit{Name: "nofile", Soft: 77, Hard: 99}
			}},
		{name: "step of a foreign platform", files: files{"Dockerfile": "FROM --platform=linux/s390x scratch\nCOPY a /\nRUN [\"/a\"]", "a": ""}, o: client.Options{Platforms: []string{"linux/s390x"}}, err: true, says: []string{"Dockerfile:3", "linux/s390x", "emulator"}},
		{name: "unknown instruction", files: files{"Dockerfile": "FROM base\n\nRUNN x"}, err: true, says: []string{"Dockerfile:3", "unknown instruction: RUNN"}},
		{name: "failed step", files: files{"Dockerfile": "FROM base\nRUN echo why; exit 7"}, err: true, says: []string{"Dockerfile:2", "why", "exit code: 7"}},
		{name: "missing program", files: files{"Dockerfile": "FROM base\nRUN [\"nope\"]"}, err: true, says: []string{"Dockerfile:2", "exit code: 127"}},
		{name: "missing file", files: files{"Dockerfile": "FROM base\nCOPY nope /"}, err: true, says: []string{"Dockerfile:2", `"/nope": not found`}},
		{name: "unknown image", files: files{"Dockerfile": "# one\nFROM " + host + "/none:7"}, err: true, says: []string{"Dockerfile:2", host + "/none:7", "not found in registry " + host + ": check the name and tag"}},
		{name: "registry is down", files: files{"Dockerfile": "FROM " + down + "/app"}, err: true, says: []string{"Dockerfile:1", down + "/app", "registry " + down + " is unreachable", "is it running"}},
		{name: "no name is a name", files: files{"Dockerfile": "FROM base"}, o: client.Options{Tags: []string{"UPPER"}}, err: true, says: []string{"UPPER", "lower case"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tc.o.Outputs = []string{"type=cacheonly"}
			if len(tc.o.Tags) > 0 {
				tc.o.Outputs = nil
			}
			said, _, err := n.build(t, tc.files, tc.o)
			if (err != nil) != tc.err {
				t.Fatalf("%v\n%s", err, said)
			}
			if err != nil {
				said += err.Error()
			}
			for _, want := range tc.says {
				if !strings.Contains(said, want) {
					t.Errorf("lacks %q:\n%s", want, said)
				}
			}
			if tc.lacks != "" && strings.Contains(said, tc.lacks) {
				t.Errorf("has %q:\n%s", tc.lacks, said)
			}
			if tc.step != nil && !tc.step(n.runner.last()) {
				t.Errorf("last step: %+v", n.runner.last())
			}
		})
	}
}

// meets is a command that ends when the same one with exchanged names runs, too.
func meets(me, other string) string {
	return fmt.Sprintf("--mount=type=cache,id=meeting,target=/c touch /c/%s; until [ -e /c/%s ]; do sleep 0.01; done; echo met %[2]s >/%[1]s", me, other)
}

// inUTF16 is an ASCII text as Windows PowerShell saves it.
func inUTF16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	p := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(p, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return p
}

func tarOf(t *testing.T, name, text string) string {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(text)), Typeflag: tar.TypeReg}); err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(w, text)
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// webFiles serves /file and the repository /repo.git.
func webFiles(t *testing.T) http.Handler {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("/file", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "from the web") })
	root := t.TempDir()
	script := `set -e
git init -q -b main work; cd work
git config user.name t; git config user.email t@t
echo 'from git' >readme
printf 'FROM base\nCOPY readme /\nRUN echo readme in context: $(cat /readme)\n' >Dockerfile
git add .; git commit -qm one; cd ..
git clone -q --bare work repo.git; git --exec-path`
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir, cmd.Env = root, append(os.Environ(), "GIT_CONFIG_NOSYSTEM=1", "HOME="+root)
	out, err := cmd.CombinedOutput()
	if err != nil {
		skip.NeedsSetup(t, "make a repository: %v\n%s", err, out)
	}
	mux.Handle("/repo.git/", &cgi.Handler{Path: filepath.Join(strings.TrimSpace(string(out)), "git-http-backend"), Env: []string{"GIT_PROJECT_ROOT=" + root, "GIT_HTTP_EXPORT_ALL=1"}})
	return mux
}

// TestWithoutGit: a machine without the program says so.
func TestWithoutGit(t *testing.T) {
	n := withBase(t)
	t.Setenv("PATH", t.TempDir())
	_, _, err := n.build(t, files{"Dockerfile": "FROM base\nADD https://git.example.com/repo.git /x\n"}, client.Options{})
	if err == nil || !strings.Contains(err.Error(), "this machine has no git program") {
		t.Errorf("%v", err)
	}
}

// TestConfig compares what instructions leave in the image's config.
func TestConfig(t *testing.T) {
	n := withBase(t)
	n.must(t, files{"Dockerfile": "FROM base\nONBUILD RUN echo by onbuild >/made\nONBUILD LABEL late=yes\n"}, client.Options{Tags: []string{"parent"}})
	if got := n.image(t, "parent").Docker.OnBuild; len(got) != 2 {
		t.Errorf("ONBUILD: %q", got)
	}
	said, res := n.must(t, files{"Dockerfile": `FROM parent
MAINTAINER someone
RUN cat /made
ENV A="b c"
WORKDIR /w
EXPOSE 80 53/udp
VOLUME /data
USER app:app
STOPSIGNAL SIGINT
HEALTHCHECK --interval=3s --timeout=2s --retries=5 CMD check it
SHELL ["/bin/sh", "-x"]
ENTRYPOINT ["/entry"]
CMD run $A
LABEL one=1
`}, client.Options{Tags: []string{"child", "example.com:5000/x/child:v1"}, Labels: files{"two": "2"}})
	if !strings.Contains(said, "by onbuild") {
		t.Error(said)
	}
	img := n.image(t, "child")
	if img.ID.String() != res.ImageID || img.ID != n.image(t, "example.com:5000/x/child:v1").ID {
		t.Errorf("ID %s, the build said %s", img.ID, res.ImageID)
	}
	c, d := img.Config.Config, img.Docker
	got := fmt.Sprintln(c.Env, c.WorkingDir, c.ExposedPorts, c.Volumes, c.User, c.StopSignal, c.Entrypoint, c.Cmd, c.Labels, d.Shell, d.OnBuild,
		d.Healthcheck.Test, d.Healthcheck.Interval, d.Healthcheck.Timeout, d.Healthcheck.Retries)
	want := "[PATH=/bin A=b c] /w map[53/udp:{} 80/tcp:{}] map[/data:{}] app:app SIGINT [/entry] [/bin/sh -x run $A] map[late:yes one:1 two:2] [/bin/sh -x] [] [CMD-SHELL check it] 3s 2s 5"
	if strings.Join(strings.Fields(got), " ") != want || img.Config.Author != "someone" {
		t.Errorf("config\n%s, want\n%s", got, want)
	}
}
