package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// procField returns the number at a position in a file of /proc, counted after the thread's name.
func procField(path string, position int) int {
	text, err := os.ReadFile(path)
	must(err)
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	number, err := strconv.Atoi(fields[position])
	must(err)
	return number
}

// storeThread returns the directory of cofre's store thread in /proc, or "" for another server.
func storeThread(pid string) string {
	threads, err := filepath.Glob("/proc/" + pid + "/task/*")
	must(err)
	for _, thread := range threads {
		if name, _ := os.ReadFile(thread + "/comm"); string(name) == "store\n" {
			return thread
		}
	}
	return ""
}

// observeMember records, until the program ends, when a member's store thread runs, and when the
// member waits for a page from the disk.
func observeMember(member int, pid string, s *series) {
	const runTimeField, majorFaultsField = 0, 9
	thread := storeThread(pid)
	if thread == "" {
		return
	}
	var ranNs, faults int
	for previous := time.Now(); ; previous = time.Now() {
		ranBefore, faultsBefore := ranNs, faults
		time.Sleep(slotLength)
		ranNs, faults = procField(thread+"/schedstat", runTimeField), procField("/proc/"+pid+"/stat", majorFaultsField)
		s.update(previous, func(sl *slot, _ *second) { sl.Faults += faults - faultsBefore })
		if ranNs > ranBefore {
			s.markSince(previous, func(sl *slot) { sl.Stores |= 1 << member })
		}
	}
}
