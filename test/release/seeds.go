package main

import (
	"fmt"
	"hash/crc32"
	"os"
	"strings"

	"skein/test/seeds"
)

// firstSeedOf gives each version a million seeds of its own. The first million belongs to the daily tests.
func firstSeedOf(version string) uint64 {
	const perVersion = 1_000_000
	block := uint64(crc32.ChecksumIEEE([]byte(version))%100_000) + 1
	return block * perVersion
}

// soakSeeds returns a script that runs a command of test/soak with each seed that has ever failed, and then with a new one.
func soakSeeds(simulator seeds.Simulator, newSeed uint64, command string) string {
	var runs []string
	for _, seed := range simulator.Seeds(newSeed, 1) {
		runs = append(runs, fmt.Sprintf("%s -seed %d || { echo %s; exit 1; }", command, seed, quote(simulator.Failure(seed))))
	}
	return strings.Join(runs, "; ")
}

// keepFailedSeeds adds those in a step's log to the committed list, so that no other version or -seed can get around them.
func (r *run) keepFailedSeeds(logPath string) (added bool, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	output, err := os.ReadFile(logPath)
	if err != nil {
		return false, err
	}
	list, err := os.ReadFile(r.seedList)
	if err != nil {
		return false, err
	}
	extended := seeds.Extend(string(list), string(output))
	if extended == string(list) {
		return false, nil
	}
	return true, os.WriteFile(r.seedList, []byte(extended), 0o644)
}
