package metric

import (
	"regexp"
	"runtime"
	"runtime/metrics"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/procfs"
)

// standard is made at the first scrape, so that commands do not pay for it when they start.
var standard = sync.OnceValue(func() []prometheus.Collector {
	latencies := collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile(`^/(sched/latencies|gc/pauses):seconds$`)}
	return []prometheus.Collector{
		collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(latencies)),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	}
})

// CollectProcess sends the metrics go_* and process_*: the library's, and some more under the names that VictoriaMetrics'
// dashboards use.
func CollectProcess(ch chan<- prometheus.Metric) {
	for _, c := range standard() {
		c.Collect(ch)
	}
	collectRuntime(ch)
	if self, err := procfs.Self(); err == nil { // only Linux has it
		collectProc(ch, self)
	}
}

// untyped is for names that end in _count, which Prometheus's conventions allow to no counter or gauge.
func untyped(name, help string) Value {
	return Value{prometheus.NewDesc(name, help, nil, nil), prometheus.UntypedValue}
}

// fromRuntime has the metrics by their names in [runtime/metrics].
var fromRuntime = map[string]Value{
	"/cgo/go-to-c-calls:calls":                untyped("go_cgo_calls_count", "Calls from Go to C."),
	"/cpu/classes/gc/mark/assist:cpu-seconds": counter("go_gc_mark_assist_cpu_seconds_total", "Processor time in which goroutines assisted the garbage collector."),
	"/cpu/classes/gc/total:cpu-seconds":       counter("go_gc_cpu_seconds_total", "Processor time of garbage collection."),
	"/cpu/classes/scavenge/total:cpu-seconds": counter("go_scavenge_cpu_seconds_total", "Processor time of returning memory to the system."),
	"/gc/cycles/forced:gc-cycles":             untyped("go_gc_forced_count", "Garbage collections that the program asked for."),
	"/gc/gomemlimit:bytes":                    gauge("go_memlimit_bytes", "The Go runtime's memory limit."),
	"/sched/gomaxprocs:threads":               gauge("go_gomaxprocs", "Threads that may run Go code at once."),
	"/sync/mutex/wait/total:seconds":          counter("go_mutex_wait_seconds_total", "Time that goroutines have waited for locks."),
}

func collectRuntime(ch chan<- prometheus.Metric) {
	for name, v := range fromRuntime {
		sample := []metrics.Sample{{Name: name}}
		metrics.Read(sample)
		switch read := sample[0].Value; read.Kind() {
		case metrics.KindUint64:
			v.Send(ch, float64(read.Uint64()))
		case metrics.KindFloat64:
			v.Send(ch, read.Float64())
		}
	}
	untyped("go_cpu_count", "Processors that the process may use.").Send(ch, float64(runtime.NumCPU()))
}

// ticksPerSecond is the unit of times in /proc.
const ticksPerSecond = 100

// collectProc leaves out what the kernel does not let it read.
func collectProc(ch chan<- prometheus.Metric, self procfs.Proc) {
	if stat, err := self.Stat(); err == nil {
		counter("process_cpu_seconds_system_total", "Processor time in the kernel.").Send(ch, float64(stat.STime)/ticksPerSecond)
		counter("process_cpu_seconds_user_total", "Processor time outside the kernel.").Send(ch, float64(stat.UTime)/ticksPerSecond)
		counter("process_major_pagefaults_total", "Page faults that read from disk.").Send(ch, float64(stat.MajFlt))
		counter("process_minor_pagefaults_total", "Other page faults.").Send(ch, float64(stat.MinFlt))
		gauge("process_num_threads", "Threads of the process.").Send(ch, float64(stat.NumThreads))
	}
	if status, err := self.NewStatus(); err == nil {
		gauge("process_virtual_memory_peak_bytes", "The most virtual memory so far.").Send(ch, float64(status.VmPeak))
		gauge("process_resident_memory_peak_bytes", "The most resident memory so far.").Send(ch, float64(status.VmHWM))
		gauge("process_resident_memory_anon_bytes", "Resident memory that no file backs.").Send(ch, float64(status.RssAnon))
		gauge("process_resident_memory_file_bytes", "Resident memory of mapped files.").Send(ch, float64(status.RssFile))
		gauge("process_resident_memory_shared_bytes", "Resident shared memory.").Send(ch, float64(status.RssShmem))
	}
	if io, err := self.IO(); err == nil {
		counter("process_io_read_bytes_total", "Bytes that system calls have read.").Send(ch, float64(io.RChar))
		counter("process_io_written_bytes_total", "Bytes that system calls have written.").Send(ch, float64(io.WChar))
		counter("process_io_read_syscalls_total", "System calls that read.").Send(ch, float64(io.SyscR))
		counter("process_io_write_syscalls_total", "System calls that write.").Send(ch, float64(io.SyscW))
		counter("process_io_storage_read_bytes_total", "Bytes read from disk.").Send(ch, float64(io.ReadBytes))
		counter("process_io_storage_written_bytes_total", "Bytes written to disk.").Send(ch, float64(io.WriteBytes))
	}
}
