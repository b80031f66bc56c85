package engine

import (
	"context"
	"runtime"

	"skein/agent/engine/kernel"
	"skein/agent/engine/record"
	"skein/agent/engine/stats"
	"skein/manager/api/metric"
)

// Collect adds the metrics of an engine, its machine and its containers.
func Collect(ctx context.Context, e *Engine, set *metric.Set) {
	used, size := kernel.Disk(e.cfg.StateDir)
	set.Add("skein_engine_info", "Always 1.", 1, "node", e.cfg.Hostname, "version", e.cfg.Version)
	set.Add("skein_engine_cpus", "Processors of this node.", float64(runtime.NumCPU()))
	set.Add("skein_engine_memory_bytes", "Memory of this node.", float64(kernel.Memory()))
	set.Add("skein_engine_disk_used_bytes", "Use of the file system of the state directory.", float64(used))
	set.Add("skein_engine_disk_size_bytes", "Size of the file system of the state directory.", float64(size))
	if info, err := e.Info(ctx); err == nil {
		set.Add("skein_engine_images", "Images on this node.", float64(info.Images))
		for state, n := range map[string]int{"running": info.ContainersRunning, "paused": info.ContainersPaused, "stopped": info.ContainersStopped} {
			set.Add("skein_engine_containers", "Containers on this node, those of tasks included.", float64(n), "state", state)
		}
	}
	for action, n := range e.Bus.ContainerCounts() {
		set.Add("skein_engine_container_events_total", "Events of containers on this node.", float64(n), "action", string(action))
	}
	var records []record.Container
	for _, c := range e.containers.All() {
		records = append(records, c.Record())
	}
	stats.Collect(set, records)
}
