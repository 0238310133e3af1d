package local

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// tick is the unit in which Linux counts processor time, on every machine that Go runs on.
const tick = 10 * time.Millisecond

// ProcessorTime is what the processes have taken, with all that they started, those that have
// ended included. It is 0 where there is no /proc.
func ProcessorTime(pids []int) (sum time.Duration) {
	for _, pid := range withDescendants(pids) {
		if fields := statOf(pid); len(fields) > 14 {
			for _, ticks := range fields[11:15] { // utime, stime, cutime, cstime
				n, _ := strconv.Atoi(ticks)
				sum += time.Duration(n) * tick
			}
		}
	}
	return sum
}

// Memory is what the processes, with all that they started, have in memory that no file holds.
func Memory(pids []int) (size int64) {
	for _, pid := range withDescendants(pids) {
		size += memoryOf(pid)
	}
	return size
}

func withDescendants(pids []int) []int {
	all := slices.Clone(pids)
	for i := 0; i < len(all); i++ {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", all[i])) // none, then
		for child := range strings.FieldsSeq(string(children)) {
			pid, _ := strconv.Atoi(child) // digits
			all = append(all, pid)
		}
	}
	return all
}

// statOf returns the fields of /proc/PID/stat from the third, the state, on; nil where the
// process has ended.
func statOf(pid int) []string {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return nil
	}
	// The second field is a name in brackets, which may have anything in it.
	return strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
}

// memoryOf is a process's own memory, and its part of what it shares with others.
func memoryOf(pid int) int64 { return sizesOf(pid, "smaps_rollup", "Pss_Anon:", "Pss_Shmem:") }

// PeakMemory is the most that a running process has had resident, mapped files included. It is 0 where there is no /proc.
func PeakMemory(pid int) int64 { return sizesOf(pid, "status", "VmHWM:") }

// sizesOf adds up the lines with these labels in a file of /proc/PID, in bytes.
func sizesOf(pid int, file string, labels ...string) (size int64) {
	text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/" + file)
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) == 3 && slices.Contains(labels, fields[0]) {
			kibibytes, _ := strconv.ParseInt(fields[1], 10, 64)
			size += kibibytes << 10
		}
	}
	return size
}
