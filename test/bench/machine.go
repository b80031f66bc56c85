package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"skein/cmd/dev"
	"skein/overlay/link"
)

// machineTime is what all processors of the machine have done so far, in clock ticks.
type machineTime struct{ busy, stolen, total int64 }

// readMachineTime returns zero if /proc/stat cannot be read.
func readMachineTime() machineTime {
	text, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, iowait, irq, softirq, stolen int64
	if _, err := fmt.Sscanf(string(text), "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq, &stolen); err != nil {
		return machineTime{}
	}
	busy := user + nice + system + irq + softirq
	return machineTime{busy: busy, stolen: stolen, total: busy + stolen + idle + iowait}
}

// since describes the load after an earlier reading. Stolen time is what the host of a virtual machine gave to others.
func (m machineTime) since(before machineTime) string {
	total := m.total - before.total
	if total <= 0 {
		return "an unknown load"
	}
	return fmt.Sprintf("processors %d %% busy, %d %% stolen", 100*(m.busy-before.busy)/total, 100*(m.stolen-before.stolen)/total)
}

// level is how much of a limited resource is in use.
type level struct{ used, limit int64 }

// sharedResources are those that the nodes of a development cluster share, and real machines do not.
var sharedResources = [...]struct {
	name string
	read func([]*dev.Node) (level, error)
}{
	{"memory, MiB", memoryLevel},
	{"IPv4 neighbours", func([]*dev.Node) (level, error) { return neighbourLevel("arp_cache") }},
	{"IPv6 neighbours", func([]*dev.Node) (level, error) { return neighbourLevel("ndisc_cache") }},
	{"conntrack entries", conntrackLevel},
	{"inotify instances", inotifyLevel},
}

// machinePeaks has the highest level that was seen of each shared resource.
type machinePeaks [len(sharedResources)]struct {
	level
	err error
}

func (p *machinePeaks) sample(nodes []*dev.Node) {
	for i, resource := range sharedResources {
		now, err := resource.read(nodes)
		if err != nil {
			p[i].err = err
		} else if now.used >= p[i].used {
			p[i].level = now
		}
	}
}

func (p *machinePeaks) print() {
	fmt.Println("    the most that the machine had in use at the end of a phase:")
	for i, resource := range sharedResources {
		if p[i].err != nil {
			fmt.Printf("      %-18s unknown: %v\n", resource.name, p[i].err)
			continue
		}
		fmt.Printf("      %-18s %6d of %d\n", resource.name, p[i].used, p[i].limit)
	}
}

func memoryLevel([]*dev.Node) (level, error) {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return level{}, err
	}
	total, totalErr := numberAfter(text, "MemTotal:")
	available, availableErr := numberAfter(text, "MemAvailable:")
	return level{used: (total - available) >> 10, limit: total >> 10}, errors.Join(totalErr, availableErr)
}

// neighbourLevel asks ip, because /proc has these figures only in the first network namespace. The count includes permanent entries,
// to which the kernel does not apply the limit.
func neighbourLevel(table string) (level, error) {
	text, err := exec.Command("ip", "-s", "ntable", "show", "name", table).Output()
	if err != nil {
		return level{}, fmt.Errorf("ip ntable: %w", err)
	}
	used, usedErr := numberAfter(text, "entries")
	limit, limitErr := numberAfter(text, "thresh3")
	return level{used, limit}, errors.Join(usedErr, limitErr)
}

// conntrackLevel adds up the nodes' entries, which share one hash table. The kernel applies the limit to each namespace by itself.
func conntrackLevel(nodes []*dev.Node) (level, error) {
	var used int64
	for _, node := range nodes {
		ns, err := link.OpenNS("/run/netns/" + node.Namespace)
		if err != nil {
			return level{}, err
		}
		err = ns.Do(func() error {
			count, err := readNumber("/proc/sys/net/netfilter/nf_conntrack_count")
			used += count
			return err
		})
		if err := errors.Join(err, ns.Close()); err != nil {
			return level{}, err
		}
	}
	limit, err := readNumber("/proc/sys/net/netfilter/nf_conntrack_max")
	return level{used, limit}, err
}

// inotifyLevel counts the daemons' instances. They all run as root, and the limit is for one user.
func inotifyLevel(nodes []*dev.Node) (level, error) {
	var used int64
	for _, node := range nodes {
		descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", node.PID)) // The pattern is valid.
		for _, descriptor := range descriptors {
			if file, _ := os.Readlink(descriptor); file == "anon_inode:inotify" {
				used++
			}
		}
	}
	limit, err := readNumber("/proc/sys/fs/inotify/max_user_instances")
	return level{used, limit}, err
}

func readNumber(path string) (int64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
}

func numberAfter(text []byte, word string) (int64, error) {
	words := strings.Fields(string(text))
	at := slices.Index(words, word)
	if at < 0 || at+1 == len(words) {
		return 0, fmt.Errorf("found no number after %q", word)
	}
	return strconv.ParseInt(words[at+1], 10, 64)
}
