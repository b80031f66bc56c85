package steady

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"skein/cmd/dev"
	"skein/test/soak/steady/levels"
)

const mebibyte = 1 << 20

// figures is filled with the measurements of one node.
type figures levels.Figures

func takeSample(ctx context.Context, cluster *dev.Cluster, elapsed time.Duration) (levels.Sample, error) {
	taken := levels.Sample{Elapsed: elapsed, Nodes: map[string]levels.Figures{}}
	for _, node := range cluster.Nodes {
		metrics, err := scrape(ctx, node)
		if err != nil {
			return levels.Sample{}, fmt.Errorf("metrics of %s: %w", node.Name, err)
		}
		if metrics["skein_raft_leader"] == 1 {
			taken.Leader = node.Name
		}
		measured := figures{levels.OpenSettings: 0}
		err = errors.Join(
			measured.addMetrics(metrics),
			measured.addProcess("daemon", node.Socket),
			measured.addProcess("supervisor", filepath.Join(filepath.Dir(node.Socket), "supervisor.sock")),
			measured.addDisk(node.StateDir),
		)
		if err != nil {
			return levels.Sample{}, fmt.Errorf("%s: %w", node.Name, err)
		}
		taken.Nodes[node.Name] = levels.Figures(measured)
	}
	return taken, nil
}

func scrape(ctx context.Context, node *dev.Node) (map[string]float64, error) {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", node.Socket) }
	client := http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true, DisableCompression: true}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/metrics", nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return parseNumbers(string(text)), err
}

// parseNumbers reads the lines that begin with a name and a number, as in Prometheus metrics and in files of /proc.
func parseNumbers(text string) map[string]float64 {
	numbers := map[string]float64{}
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		if number, err := strconv.ParseFloat(fields[1], 64); err == nil {
			numbers[fields[0]] = number
		}
	}
	return numbers
}

func (f figures) addMetrics(metrics map[string]float64) (err error) {
	get := func(name string) float64 {
		value, found := metrics[name]
		if !found {
			err = fmt.Errorf("the metric %s is missing", name)
		}
		return value
	}
	f["daemon goroutines"] = get("go_goroutines")
	f["daemon metric series"] = float64(len(metrics))
	// The collector's goal is what it last found alive, plus GOGC percent.
	f["daemon live heap MiB"] = get("go_memstats_next_gc_bytes") / (1 + get("go_gc_gogc_percent")/100) / mebibyte
	return err
}

// addProcess measures the process that listens on a socket.
func (f figures) addProcess(role, socket string) error {
	pid, err := dev.Listener(socket)
	if err != nil {
		return err
	}
	mappings, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps", pid))
	if err != nil {
		return err
	}
	descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		return err
	}
	// The pages of the mapped Raft log count as private memory, and grow with that history.
	for mapping := range strings.SplitSeq(string(mappings), "VmFlags:") {
		figure := role + " private MiB"
		if strings.Contains(mapping, "/raft.db\n") {
			figure = levels.MappedRaftLog
		}
		kibibytes := parseNumbers(mapping)
		f[figure] += (kibibytes["Private_Clean:"] + kibibytes["Private_Dirty:"]) / 1024
	}
	for _, descriptor := range descriptors {
		// An idle daemon keeps kernel settings open, and closes them all at each change. In one count, that swing would hide a leak.
		target, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%s", pid, descriptor.Name())) // It may be closed by now.
		if strings.HasPrefix(target, "/proc/sys/net/") {
			f[levels.OpenSettings]++
		} else {
			f[role+" descriptors"]++
		}
	}
	return nil
}

// diskParts are the parts of a state directory that are measured separately.
var diskParts = []string{"audit", "build", "cluster/agent", "cluster/logs", "cluster/raft", "engine", "images", "supervisor/journal"}

// addDisk counts allocated blocks, as du does.
func (f figures) addDisk(stateDir string) error {
	return fs.WalkDir(os.DirFS(stateDir), ".", func(path string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // The cron job's tasks come and go during the walk.
		}
		if err != nil {
			return err
		}
		if entry.IsDir() && filepath.Dir(path) == "cluster/logs" {
			f[levels.OldestLog] = max(f[levels.OldestLog], time.Since(info.ModTime()).Minutes())
		}
		part := "other"
		if i := slices.IndexFunc(diskParts, func(part string) bool { return strings.HasPrefix(path+"/", part+"/") }); i >= 0 {
			part = diskParts[i]
		}
		f[levels.Disk(part)] += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / mebibyte
		return nil
	})
}
