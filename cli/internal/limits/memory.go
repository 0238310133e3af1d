// Package limits finds out how much memory a node may use ([ReadMemory]), and how many connections its limit of open files allows
// ([Connections]).
package limits

import (
	"cmp"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"headcount/internal/finding"
	"headcount/internal/resource"
)

// Memory holds the memory limits that apply to a node, in bytes. A limit of zero is not set.
type Memory struct {
	configured int64 // write.memory_bytes_max
	hard       int64 // of the control group: above it, the kernel kills the process
	high       int64 // of the control group: above it, the kernel slows the process down until it misses its heartbeats

	machine resource.Space // zero: not known
}

// ReadMemory returns the limits of this process as they are now. root is the root directory.
func ReadMemory(root fs.FS, configured int64) Memory {
	m := Memory{configured: configured, hard: cgroupLimit(root, "memory.max"), high: cgroupLimit(root, "memory.high")}
	if space, known := resource.MachineMemory(root); known {
		m.machine = space
	}
	return m
}

// InForce returns the memory limit that a node applies. write.memory_bytes_max may override the control group's high limit,
// but not its hard limit: the node would be killed before it refused a write.
func (m Memory) InForce() int64 { return lower(cmp.Or(m.configured, m.high), m.hard) }

func lower(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// A machine's memory is low when both a small fraction of it is free and that is little for the node: a large machine that other
// programs have nearly filled may still hold all that the node needs.
const (
	machineFreeFraction = 0.15
	machineSpare        = 256 << 20 // beside half of the process
)

// Findings returns what is wrong with the memory of a node whose process uses processBytes.
func (m Memory) Findings(node string, processBytes int64) (found []finding.Finding) {
	limit := m.InForce()
	if allowed := lower(m.hard, m.high); allowed > 0 && m.configured > allowed {
		f := finding.New(finding.MemoryCapped, "write.memory_bytes_max is %d MiB, but the node's container or service allows only %d MiB; the node uses a limit of %d MiB",
			m.configured>>20, allowed>>20, limit>>20)
		found = append(found, f.On(node))
	}
	isLow := m.machine.Free < min(int64(machineFreeFraction*float64(m.machine.Size)), machineSpare+processBytes/2)
	if isLow && (limit == 0 || limit-processBytes > m.machine.Free) {
		f := finding.New(finding.MemoryLow, "its machine has only %d MiB of memory available, of %d MiB, and no limit refuses writes before the node is killed",
			m.machine.Free>>20, m.machine.Size>>20)
		found = append(found, f.On(node).Advise("give the machine more memory, and set write.memory_bytes_max to what the node can have"))
	}
	return found
}

// cgroupLimit returns the lowest limit of one kind, memory.max or memory.high, of this process's control group and those
// above it; 0 if there is none. Version 1 of control groups has only the first, under another name. It also tells the limit
// of the groups that a container cannot see, which version 2 does not.
func cgroupLimit(root fs.FS, kind string) (lowest int64) {
	note := func(limit int64) {
		const none = 1 << 60 // version 1 writes a number above this
		if limit > 0 && limit < none {
			lowest = lower(lowest, limit)
		}
	}
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // other systems have none
	for line := range strings.Lines(string(groups)) {
		mount, file := "sys/fs/cgroup", kind
		group, found := strings.CutPrefix(line, "0::")
		isVersion1 := !found && kind == "memory.max"
		if isVersion1 {
			mount, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
			_, group, found = strings.Cut(line, ":memory:")
		}
		for dir := path.Join(mount, strings.TrimSpace(group)); found && strings.HasPrefix(dir, mount); dir = path.Dir(dir) {
			text, _ := fs.ReadFile(root, path.Join(dir, file))                    // a container sees its own group at the top
			limit, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // 0 for "max"
			note(limit)
			if isVersion1 {
				inherited, _ := resource.Field(root, path.Join(dir, "memory.stat"), "hierarchical_memory_limit")
				note(inherited)
			}
		}
	}
	return lowest
}
