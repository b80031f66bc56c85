// Tells a figure that was not measured from one that is zero. The API sends 0 for both.

/** @typedef {Exclude<keyof series.Point, 'Time'>} Figure */

/**
 * A running task always uses some memory. Without any, its node did not answer, or has no memory cgroup.
 * @param {series.Point} point
 */
const lacksMemory = point => point.Tasks > 0 && !point.MemoryBytes;

/**
 * @param {series.Series} series
 * @param {Figure} figure
 * @returns {(number | null)[]} the value of each point, and null where it was not measured
 */
export function valuesOf({Points, Problem}, figure) {
  // Where only the memory cgroup is missing, a point without either figure is that of an idle task.
  const onlyCPUIsMeasured = !Problem && Points.some(p => lacksMemory(p) && p.CPUs > 0);
  /** @type {Partial<Record<Figure, (point: series.Point) => boolean>>} */
  const isMissing = {
    MemoryBytes: lacksMemory,
    CPUs: p => lacksMemory(p) && !p.CPUs && !onlyCPUIsMeasured,
    DiskBytes: p => !p.TotalDiskBytes,
    P95Seconds: p => !p.RequestsPerSecond,
  };
  return Points.map(p => (isMissing[figure]?.(p) ? null : p[figure] ?? 0));
}
